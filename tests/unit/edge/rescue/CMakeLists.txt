meridian_unit_test(test_budget.c edge-lib)
meridian_unit_test(test_marker.c edge-lib)
