# tests/unit/edge/tls
meridian_unit_test(test_cert_digest.c edge-lib)
meridian_unit_test(test_certs.c edge-lib)
meridian_unit_test(test_ocsp.c edge-lib)
meridian_unit_test(test_stapler.c edge-lib)
