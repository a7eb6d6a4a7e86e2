meridian_unit_test(test_turn.c edge-lib)
meridian_unit_test(test_objects.c edge-lib)
meridian_unit_test(test_tokens.c edge-lib)
meridian_unit_test(test_bundle.c edge-lib)
