meridian_unit_test(test_diff.c core)
meridian_unit_test(test_quiet.c core)
