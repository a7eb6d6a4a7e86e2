meridian_unit_test(test_sights.c cluster)
meridian_unit_test(test_asks.c cluster)
meridian_unit_test(test_rescue.c cluster)
meridian_unit_test(test_ways.c cluster)
