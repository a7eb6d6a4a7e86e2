# tests/unit/cluster/latency
meridian_unit_test(test_digest.c cluster)
meridian_unit_test(test_rtt_table.c cluster)
meridian_unit_test(test_feed.c cluster)
