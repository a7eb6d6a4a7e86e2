/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/coder: however a body is cut and flushed, what comes out is the body. Input
 * and output end where a page does behind which nothing may be touched: the fast coders are
 * written in assembler, which no sanitizer sees.
 */
#include "tests/unit/edge/edge_test.h"

#include <sys/mman.h>

#include "core/base/rng.h"
#include "tests/unit/edge/filter/decoder.h"

enum { MAX_BODY = 300000, EDGE_BYTES = 64 << 10, N_BODIES = 12 };

/* Memory that ends where a page without access begins. */
static uint8_t *edge_new(void)
{
	uint8_t *at = mmap(NULL, EDGE_BYTES + 4096, PROT_READ | PROT_WRITE,
			   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	assert_ptr_not_equal(at, MAP_FAILED);
	assert_int_equal(mprotect(at + EDGE_BYTES, 4096, PROT_NONE), 0);
	return at + EDGE_BYTES;
}

static void edge_free(uint8_t *end)
{
	munmap(end - EDGE_BYTES, EDGE_BYTES + 4096);
}

struct bench {
	struct rng rng;
	uint8_t body[MAX_BODY];
	uint8_t *in_end, *out_end;
	struct encoder *coder;
	struct decoder decoder;
	size_t taken, made;
};

/* Words, numbers, noise, or always the same. */
static size_t body_make(struct bench *bench)
{
	static const char words[] = "{\"id\":1,\"region\":\"eu-west\",\"ok\":true},\n<p class=a>";
	size_t len = (size_t)rng_below(&bench->rng, MAX_BODY + 1) >> rng_below(&bench->rng, 19);
	uint64_t kind = rng_below(&bench->rng, 4);

	for (size_t i = 0; i < len;) {
		size_t n = 1 + (size_t)rng_below(&bench->rng, 20);
		size_t from = (size_t)rng_below(&bench->rng, sizeof(words) - 21);
		for (; n && i < len; n--, i++)
			bench->body[i] = kind == 0   ? (uint8_t)rng_u64(&bench->rng)
					 : kind == 1 ? 'a'
						     : (uint8_t)words[from++];
	}
	return len;
}

/* Until the coder is done, with any room. */
static void ask(struct bench *bench, struct span in, enum encoder_op want)
{
	int r;

	do {
		size_t room = ENCODER_MIN_SPACE +
			      (size_t)rng_below(&bench->rng, 20000) * rng_below(&bench->rng, 2);
		uint8_t *out = bench->out_end - room;
		struct encoder_io io = { in, out, room };
		r = encoder_run(bench->coder, &io, want);
		assert_true(r == ENCODER_DONE || r == ENCODER_FULL);
		assert_true(decoder_take(&bench->decoder, span_of(out, room - io.space)));
		bench->taken += in.len - io.in.len;
		bench->made += room - io.space;
		in = io.in;
	} while (r == ENCODER_FULL || in.len);
}

static void body_run(struct bench *bench, enum coding coding)
{
	size_t len = body_make(bench), at = 0;
	size_t max_piece = 1 + (size_t)rng_below(&bench->rng, EDGE_BYTES);

	assert_int_equal(encoder_begin(bench->coder), 0);
	decoder_init(&bench->decoder, coding, MAX_BODY + 1);
	bench->taken = bench->made = 0;
	while (at < len) {
		size_t n = 1 + (size_t)rng_below(&bench->rng, max_piece);
		n = MIN(n, len - at);
		memcpy(bench->in_end - n, bench->body + at, n);
		ask(bench, span_of(bench->in_end - n, n), ENCODER_WRITE);
		at += n;
		assert_int_equal(bench->taken, at);
		if (rng_below(&bench->rng, 4))
			continue;
		ask(bench, SPAN_NONE, ENCODER_FLUSH);
		assert_int_equal(bench->decoder.len, at); /* all that was taken has arrived */
		size_t made = bench->made;
		ask(bench, SPAN_NONE, ENCODER_FLUSH);
		assert_int_equal(bench->made, made); /* nothing new, nothing more */
	}
	ask(bench, SPAN_NONE, ENCODER_END);
	assert_true(bench->decoder.ended);
	assert_int_equal(bench->decoder.len, len);
	assert_true(span_eq(span_of(bench->decoder.out, len), span_of(bench->body, len)));
	decoder_fini(&bench->decoder);
}

static void whatever_way_a_body_comes_it_is_decoded_to_itself(void **state)
{
	static const unsigned max_levels[] = { [CODING_ZSTD] = CODING_ZSTD_MAX_LEVEL,
					       [CODING_BR] = CODING_BR_MAX_LEVEL,
					       [CODING_GZIP] = CODING_GZIP_MAX_LEVEL };
	static struct bench bench;

	(void)state;
	bench.in_end = edge_new();
	bench.out_end = edge_new();
	for (int coding = 0; coding < N_CODINGS; coding++) {
		for (unsigned level = 1; level <= max_levels[coding]; level++) {
			rng_seed(&bench.rng, (uint64_t)coding * 100 + level);
			assert_int_equal(encoder_new((enum coding)coding, level, &bench.coder), 0);
			for (int i = 0; i < N_BODIES; i++)
				body_run(&bench, (enum coding)coding);
			encoder_free(bench.coder);
		}
	}
	edge_free(bench.in_end);
	edge_free(bench.out_end);
}

/* A client may leave at any moment. */
static void coder_begins_anew_wherever_the_last_body_stood(void **state)
{
	static struct bench bench;

	(void)state;
	bench.in_end = edge_new();
	bench.out_end = edge_new();
	for (int coding = 0; coding < N_CODINGS; coding++) {
		rng_seed(&bench.rng, (uint64_t)coding);
		assert_int_equal(encoder_new((enum coding)coding, 1, &bench.coder), 0);
		for (int i = 0; i < N_BODIES; i++) {
			struct encoder_io io = { span_of(bench.body, body_make(&bench)),
						 bench.out_end - 64, 64 };
			assert_int_equal(encoder_begin(bench.coder), 0);
			assert_true(encoder_run(bench.coder, &io, ENCODER_WRITE) >= 0);
			body_run(&bench, (enum coding)coding);
		}
		encoder_free(bench.coder);
	}
	edge_free(bench.in_end);
	edge_free(bench.out_end);
}

static void codings_have_their_registered_names(void **state)
{
	(void)state;
	assert_true(span_eq(coding_name(CODING_ZSTD), SPAN_LIT("zstd")));
	assert_true(span_eq(coding_name(CODING_BR), SPAN_LIT("br")));
	assert_true(span_eq(coding_name(CODING_GZIP), SPAN_LIT("gzip")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(whatever_way_a_body_comes_it_is_decoded_to_itself),
		cmocka_unit_test(coder_begins_anew_wherever_the_last_body_stood),
		cmocka_unit_test(codings_have_their_registered_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
