meridian_unit_test(test_vantage.c cluster)
meridian_unit_test(test_prober.c cluster)
