/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_h1_chunked: chunked bodies: cut in any way they give the same bytes and the same end.
 */
#include "edge/http1/h1_body_decode.h"

#include "core/base/must.h"
#include "edge/http1/h1_trailers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct result {
	int outcome;
	size_t eaten, n_data, n_trailers;
	uint64_t sum;
	enum http_error_kind fault;
};

static struct result decode(struct span input, size_t step, bool lenient)
{
	struct result result = { .outcome = H1_BODY_MORE };
	struct h1_body body;

	h1_body_init(&body, HTTP_BODY_STREAM, 0);
	body.lenient = lenient;
	while (result.outcome == H1_BODY_DATA || result.outcome == H1_BODY_TRAILER ||
	       (result.outcome == H1_BODY_MORE && result.eaten < input.len)) {
		struct span data;
		size_t eaten;
		struct span piece = span_first(span_from(input, result.eaten), step);
		result.outcome = h1_body_next(&body, piece, &eaten, &data);
		MUST(eaten <= piece.len && data.len <= eaten);
		bool has_data = result.outcome == H1_BODY_DATA || result.outcome == H1_BODY_TRAILER;
		MUST(has_data ? data.len > 0 : data.len == 0);
		result.eaten += eaten;
		if (result.outcome == H1_BODY_TRAILER)
			result.n_trailers += data.len;
		else
			result.n_data += data.len;
		for (size_t i = 0; i < data.len; i++)
			result.sum = result.sum * 31 + data.at[i];
	}
	MUST(h1_body_ended(&body) == (result.outcome == H1_BODY_END));
	MUST(result.outcome != H1_BODY_MALFORMED || body.error);
	result.fault = body.error;
	return result;
}

/* The trailers are read; those that are kept are clean. */
static void trailers_read(struct span input, bool lenient)
{
	const struct http_head *trailers = NULL;
	struct h1_in in;
	struct slab *slab;
	struct arena arena;
	int r = H1_BODY_MORE;

	MUST(slab_new(2, &slab) == 0);
	arena_init(&arena, (size_t)1 << 20);
	h1_in_init(&in, slab);
	in.block = slab_take(slab);
	MUST(in.block);
	in.block->len = (uint32_t)span_first(input, BLOCK_BYTES).len;
	if (input.len)
		memcpy(in.block->bytes, input.at, in.block->len);
	h1_body_init(&in.decoder, HTTP_BODY_STREAM, 0);
	in.decoder.lenient = lenient;
	while (r == H1_BODY_MORE && h1_in_unread(&in).len) {
		r = h1_in_decode(&in);
		chain_clear(&in.body);
	}
	if (r == H1_BODY_END && h1_trailers_parse(&in, &arena, &trailers) == H1_PARSED && trailers)
		MUST(!http_head_find(trailers, HTTP_NAME_CONTENT_LENGTH) &&
		     !http_head_find(trailers, HTTP_NAME_HOST));
	h1_in_fini(&in);
	arena_fini(&arena);
	slab_free(slab);
}

static struct result check(struct span input, bool lenient)
{
	static const size_t steps[] = { 1, 2, 3, 7, 64 };
	struct result whole = decode(input, SIZE_MAX, lenient);

	MUST(whole.n_data <= input.len);
	trailers_read(input, lenient);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		struct result cut = decode(input, steps[i], lenient);
		MUST(cut.outcome == whole.outcome && cut.eaten == whole.eaten);
		MUST(cut.n_data == whole.n_data);
		/* What is malformed may have given some of its trailers, or none. */
		MUST(whole.outcome == H1_BODY_MALFORMED ||
		     (cut.n_trailers == whole.n_trailers && cut.sum == whole.sum));
	}
	return whole;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct result strict = check(span_of(data, size), false);
	struct result lenient = check(span_of(data, size), true);

	/* The modes differ only with a fault, after which the connection is not reused. */
	MUST((strict.outcome == H1_BODY_MALFORMED) == (lenient.fault != HTTP_ERROR_NONE));
	MUST(lenient.fault || (strict.eaten == lenient.eaten && strict.sum == lenient.sum));
	return 0;
}
