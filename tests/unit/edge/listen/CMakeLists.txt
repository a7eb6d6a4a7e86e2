# tests/unit/edge/listen
meridian_unit_test(test_listener.c edge-lib)
meridian_unit_test(test_sampler.c edge-lib)
