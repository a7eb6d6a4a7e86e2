meridian_unit_test(test_path_times.c edge-lib)
meridian_unit_test(test_windows.c edge-lib)
