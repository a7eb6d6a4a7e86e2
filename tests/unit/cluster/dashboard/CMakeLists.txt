# tests/unit/cluster/dashboard
meridian_unit_test(test_overview.c dashboard)
