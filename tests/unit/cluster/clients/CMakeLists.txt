# tests/unit/cluster/clients
meridian_unit_test(test_script.c cluster)
meridian_unit_test(test_visit.c cluster)
