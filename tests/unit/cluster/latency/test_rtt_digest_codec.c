/* SPDX-License-Identifier: Apache-2.0
 *
 * digest: rows come back as near as was promised, and nothing else is taken for rows.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/rng.h"

static struct digest_row rows[DIGEST_MAX_ROWS], came[DIGEST_MAX_ROWS];

static void rows_of_all_six_lengths_come_back(void **state)
{
	struct rng rng;
	struct buf out;
	size_t n;

	(void)state;
	rng_seed(&rng, 1);
	for (uint32_t i = 0; i < DIGEST_MAX_ROWS; i++)
		rows[i] = (struct digest_row){ net_widen(rng_u64(&rng), i % 3),
					       1000 * (i + 1),
					       500 * (i + 1),
					       i + 1,
					       i * i,
					       PATH_UNKNOWN,
					       0 };
	buf_init(&out, DIGEST_MAX_BYTES);
	assert_int_equal(digest_pack(rows, DIGEST_MAX_ROWS, &out), 0);
	assert_true(digest_unpack(buf_span(&out), came, &n));
	assert_int_equal(n, DIGEST_MAX_ROWS);
	for (size_t i = 0; i < n; i++) {
		assert_true(came[i].net == rows[i].net && came[i].age_s == rows[i].age_s);
		assert_in_range(came[i].rtt_us * 100 / rows[i].rtt_us, 95, 104);
		assert_in_range(came[i].spread_us * 100 / rows[i].spread_us, 75, 125);
		assert_in_range(rows[i].n_samples, came[i].n_samples, 2 * came[i].n_samples - 1);
	}
	buf_add(&out, SPAN_LIT("\0\0\1\1\1\1\1"));
	assert_false(digest_unpack(buf_span(&out), came, &n)); /* one too many */
	buf_fini(&out);
}

static void what_is_malformed_is_refused(void **state)
{
	const struct span bad[] = {
		SPAN_LIT("\0\0\1\1\1\1"),                 /* cut short */
		SPAN_LIT("\6\0\1\1\1\1\1"),               /* a seventh length */
		SPAN_LIT("\0\0\0"),                       /* an empty run */
		SPAN_LIT("\2\0\1\x80\x80\4\1\1\1"),       /* 17 bits of a /16 */
		SPAN_LIT("\0\0\1\1\x80\1\1"),             /* no such step */
		SPAN_LIT("\0\0\1\1\1\1\xff\xff\xff\x7f"), /* too old */
	};
	size_t n;

	(void)state;
	assert_true(digest_unpack(SPAN_LIT("\0\0\1\1\1\1\1"), came, &n));
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(digest_unpack(bad[i], came, &n));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rows_of_all_six_lengths_come_back),
		cmocka_unit_test(what_is_malformed_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
