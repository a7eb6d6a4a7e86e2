meridian_unit_test(test_board.c gtm-lib)
