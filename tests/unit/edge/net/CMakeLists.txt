meridian_unit_test(test_outlet.c edge-lib)
meridian_unit_test(test_proxy_protocol.c edge-lib)
