/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_qpack: each block gets a new decoder, because an error leaves a decoder unusable. The decoder
 * allocates from an arena that is reset afterwards, so this costs no malloc().
 *
 * Without a dynamic table, a header always has the same encoding. Most response headers repeat, so
 * a small cache saves their Huffman coding.
 */
#include "edge/http3/h3_qpack.h"

#include <nghttp3/nghttp3.h>

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum { SCRATCH_BYTES = HTTP_ARENA_BYTES, N_CACHED_HEADERS = 256 };

struct cached_header {
	uint8_t name_len, value_len, encoded_len;
	uint8_t bytes[253]; /* the three, in this order */
};

struct h3_qpack {
	struct arena scratch;
	nghttp3_mem scratch_allocator;
	nghttp3_qpack_encoder *encoder; /* owned; NULL after a failure */
	nghttp3_buf prefix, line, instructions;
	struct buf block;
	struct cached_header cache[N_CACHED_HEADERS];
};

/* ---- decoding ---- */

static void *scratch_malloc(size_t len, void *arena)
{
	return arena_take(arena, len ?: 1);
}

static void *scratch_calloc(size_t n, size_t size, void *arena)
{
	size_t len;
	void *at = __builtin_mul_overflow(n, size, &len) ? NULL : scratch_malloc(len, arena);

	return at ? memset(at, 0, len) : NULL;
}

/* Only the dynamic table's buffers would grow. */
static void *scratch_realloc(void *old, size_t len, void *arena)
{
	return old ? NULL : scratch_malloc(len, arena);
}

static void scratch_free(void *at, void *arena)
{
	(void)at, (void)arena;
}

static struct span rcbuf_span(const nghttp3_rcbuf *buffer)
{
	nghttp3_vec bytes = nghttp3_rcbuf_get_buf(buffer);

	return span_of(bytes.base, bytes.len);
}

static enum h2_decoded qpack_decode_headers(nghttp3_qpack_decoder *qpack,
					    nghttp3_qpack_stream_context *context,
					    struct h2_decoder *decoder, struct span block)
{
	for (;;) {
		nghttp3_qpack_nv header;
		uint8_t flags = 0;
		nghttp3_ssize n = nghttp3_qpack_decoder_read_request(
			qpack, context, &header, &flags, block.at, block.len, true);

		if (n == NGHTTP3_ERR_NOMEM || n == NGHTTP3_ERR_QPACK_HEADER_TOO_LARGE) {
			h2_decode_too_large(decoder);
			return H2_DECODED;
		}
		if (n < 0 ||
		    !(flags & (NGHTTP3_QPACK_DECODE_FLAG_EMIT | NGHTTP3_QPACK_DECODE_FLAG_FINAL)))
			return H2_DECODED_CODING;
		if (flags & NGHTTP3_QPACK_DECODE_FLAG_FINAL)
			return H2_DECODED;
		enum h2_decoded outcome = h2_decode_header(decoder, rcbuf_span(header.name),
							   rcbuf_span(header.value));
		if (outcome != H2_DECODED)
			return outcome;
		block = span_from(block, (size_t)n);
	}
}

enum h2_decoded h3_qpack_decode(struct h3_qpack *qpack, struct h2_decoder *decoder,
				struct span block)
{
	nghttp3_qpack_decoder *library;
	nghttp3_qpack_stream_context *context;
	enum h2_decoded outcome = H2_DECODED;

	if (block.len == 0)
		return H2_DECODED_CODING;
	if (nghttp3_qpack_decoder_new(&library, 0, 0, &qpack->scratch_allocator) == 0 &&
	    nghttp3_qpack_stream_context_new(&context, 0, &qpack->scratch_allocator) == 0)
		outcome = qpack_decode_headers(library, context, decoder, block);
	else
		h2_decode_too_large(decoder);
	arena_reset(&qpack->scratch);
	return outcome;
}

/* ---- encoding ---- */

/* Returns the header's encoding, which is valid until the next call; empty without memory. */
static struct span header_encode(struct h3_qpack *qpack, struct span name, struct span value)
{
	uint8_t *text = arena_take_bytes(&qpack->scratch, name.len + value.len);

	if (!text || (!qpack->encoder &&
		      nghttp3_qpack_encoder_new(&qpack->encoder, 0, nghttp3_mem_default()) != 0))
		return SPAN_NONE;
	for (size_t i = 0; i < name.len; i++)
		text[i] = name.at[i] >= 'A' && name.at[i] <= 'Z' ? name.at[i] | 0x20 : name.at[i];
	if (value.len)
		memcpy(text + name.len, value.at, value.len);
	const nghttp3_nv header = { text, text + name.len, name.len, value.len,
				    NGHTTP3_NV_FLAG_NONE };

	nghttp3_buf_reset(&qpack->prefix);
	nghttp3_buf_reset(&qpack->line);
	if (nghttp3_qpack_encoder_encode(qpack->encoder, &qpack->prefix, &qpack->line,
					 &qpack->instructions, 0, &header, 1) != 0) {
		nghttp3_qpack_encoder_del(TAKE(qpack->encoder));
		return SPAN_NONE;
	}
	return span_of(qpack->line.pos, nghttp3_buf_len(&qpack->line));
}

static void block_add_header(struct h3_qpack *qpack, struct span name, struct span value)
{
	struct cached_header *cached =
		&qpack->cache[hash_fixed(value, name.len) % N_CACHED_HEADERS];
	size_t text_len = name.len + value.len;

	if (span_eq(span_of(cached->bytes, cached->name_len), name) &&
	    span_eq(span_of(cached->bytes + name.len, cached->value_len), value)) {
		buf_add(&qpack->block, span_of(cached->bytes + text_len, cached->encoded_len));
		return;
	}
	struct span encoded = header_encode(qpack, name, value);

	qpack->block.failed |= encoded.len == 0;
	buf_add(&qpack->block, encoded);
	if (encoded.len == 0 || text_len + encoded.len > sizeof(cached->bytes))
		return;
	cached->name_len = (uint8_t)name.len;
	cached->value_len = (uint8_t)value.len;
	cached->encoded_len = (uint8_t)encoded.len;
	memcpy(cached->bytes, name.at, name.len);
	if (value.len)
		memcpy(cached->bytes + name.len, value.at, value.len);
	memcpy(cached->bytes + text_len, encoded.at, encoded.len);
}

static void block_add_number(struct h3_qpack *qpack, struct span name, uint64_t number)
{
	uint8_t digits[U64_MAX_DIGITS];

	block_add_header(qpack, name, span_of_u64(number, digits));
}

static void block_add_headers(struct h3_qpack *qpack, const struct http_head *head)
{
	for (size_t i = 0; i < head->n_headers; i++)
		block_add_header(qpack, head->headers[i].name, head->headers[i].value);
}

/* The prefix says that the block does not refer to the dynamic table (RFC 9204 4.5.1). */
static void block_begin(struct h3_qpack *qpack)
{
	buf_reset(&qpack->block);
	buf_add(&qpack->block, SPAN_LIT("\0\0"));
}

static bool block_finish(struct h3_qpack *qpack, struct span *ret_block)
{
	arena_reset(&qpack->scratch);
	*ret_block = buf_span(&qpack->block);
	return !qpack->block.failed;
}

bool h3_qpack_encode_response(struct h3_qpack *qpack, const struct http_head *head,
			      struct span date, struct span *ret_block)
{
	bool is_tunnel = head->body == HTTP_BODY_TUNNEL; /* RFC 9220 3: 200 instead of 101 */

	block_begin(qpack);
	block_add_number(qpack, SPAN_LIT(":status"), is_tunnel ? 200 : head->status);
	block_add_headers(qpack, head);
	if (head->has_length && !is_tunnel)
		block_add_number(qpack, SPAN_LIT("content-length"), head->body_length);
	if (date.len && !http_head_find(head, HTTP_NAME_DATE))
		block_add_header(qpack, SPAN_LIT("date"), date);
	return block_finish(qpack, ret_block);
}

bool h3_qpack_encode_trailers(struct h3_qpack *qpack, const struct http_head *trailers,
			      struct span *ret_block)
{
	block_begin(qpack);
	block_add_headers(qpack, trailers);
	return block_finish(qpack, ret_block);
}

/* ---- the client's QPACK streams (RFC 9204 4.3, 4.4) ---- */

bool h3_qpack_encoder_stream_is_valid(struct span bytes)
{
	enum { SET_CAPACITY_ZERO = 0x20 };

	for (size_t i = 0; i < bytes.len; i++) {
		if (bytes.at[i] != SET_CAPACITY_ZERO)
			return false;
	}
	return true;
}

bool h3_qpack_decoder_stream_is_valid(struct span bytes, bool *in_integer)
{
	enum { OPCODE_MASK = 0xc0, CANCELLATION = 0x40, FULL_PREFIX = 0x7f, CONTINUES = 0x80 };

	for (size_t i = 0; i < bytes.len; i++) {
		if (!*in_integer && (bytes.at[i] & OPCODE_MASK) != CANCELLATION)
			return false;
		*in_integer = *in_integer ? bytes.at[i] & CONTINUES : bytes.at[i] == FULL_PREFIX;
	}
	return true;
}

/* ---- life cycle ---- */

int h3_qpack_new(struct h3_qpack **ret_qpack)
{
	struct h3_qpack *qpack = calloc(1, sizeof(*qpack));

	if (!qpack)
		return err_new(-ENOMEM);
	arena_init(&qpack->scratch, SCRATCH_BYTES);
	buf_init(&qpack->block, SCRATCH_BYTES);
	qpack->scratch_allocator = (nghttp3_mem){ &qpack->scratch, scratch_malloc, scratch_free,
						  scratch_calloc, scratch_realloc };
	*ret_qpack = qpack;
	return 0;
}

void h3_qpack_free(struct h3_qpack *qpack)
{
	if (!qpack)
		return;
	if (qpack->encoder)
		nghttp3_qpack_encoder_del(qpack->encoder);
	nghttp3_buf_free(&qpack->prefix, nghttp3_mem_default());
	nghttp3_buf_free(&qpack->line, nghttp3_mem_default());
	nghttp3_buf_free(&qpack->instructions, nghttp3_mem_default());
	buf_fini(&qpack->block);
	arena_fini(&qpack->scratch);
	free(qpack);
}
