meridian_unit_test(test_vantage.c cluster)
meridian_unit_test(test_prober.c cluster)
meridian_unit_test(test_address_prober.c cluster)
meridian_unit_test(test_assignment.c cluster)
