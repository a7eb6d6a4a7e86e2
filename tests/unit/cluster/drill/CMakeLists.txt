meridian_unit_test(test_fault.c cluster)
