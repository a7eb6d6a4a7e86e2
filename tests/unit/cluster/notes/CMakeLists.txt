meridian_unit_test(test_sights.c cluster)
meridian_unit_test(test_asks.c cluster)
