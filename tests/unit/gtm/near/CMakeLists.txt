meridian_unit_test(test_map.c test-bridge gtm-lib)
meridian_unit_test(test_network.c test-bridge gtm-lib)
