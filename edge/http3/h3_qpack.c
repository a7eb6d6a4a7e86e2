/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_qpack: each block gets a new decoder, because an error leaves a decoder unusable. The decoder
 * allocates from an arena that is reset afterwards, so this costs no malloc().
 */
#include "edge/http3/h3_qpack.h"

#include <nghttp3/nghttp3.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { SCRATCH_BYTES = HTTP_ARENA_BYTES, EXTRA_HEADERS = 3, MAX_DIGITS = 20 };

struct h3_qpack {
	struct arena scratch;
	nghttp3_mem scratch_allocator;
	nghttp3_qpack_encoder *encoder; /* owned; NULL after a failure */
	nghttp3_buf prefix, headers, instructions;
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

struct header_list {
	nghttp3_nv *at; /* NULL: out of memory */
	size_t n;
};

static void header_list_add(struct header_list *list, struct span name, struct span value)
{
	union {
		const uint8_t *in;
		uint8_t *out; /* nghttp3 only reads them */
	} name_at = { .in = name.at }, value_at = { .in = value.len ? value.at : name.at };

	if (list->at)
		list->at[list->n++] = (nghttp3_nv){ name_at.out, value_at.out, name.len, value.len,
						    NGHTTP3_NV_FLAG_NONE };
}

static void header_list_add_number(struct header_list *list, struct span name, uint64_t number,
				   uint8_t text[MAX_DIGITS])
{
	size_t at = MAX_DIGITS;

	do {
		text[--at] = (uint8_t)('0' + number % 10);
		number /= 10;
	} while (number);
	header_list_add(list, name, span_of(text + at, MAX_DIGITS - at));
}

static void header_list_add_all(struct h3_qpack *qpack, struct header_list *list,
				const struct http_head *head)
{
	for (size_t i = 0; list->at && i < head->n_headers; i++) {
		const struct span name = head->headers[i].name;
		uint8_t *lower = arena_take_bytes(&qpack->scratch, name.len);

		if (!lower)
			list->at = NULL;
		for (size_t k = 0; lower && k < name.len; k++)
			lower[k] = name.at[k] >= 'A' && name.at[k] <= 'Z' ? name.at[k] | 0x20
									  : name.at[k];
		header_list_add(list, span_of(lower, name.len), head->headers[i].value);
	}
}

static struct header_list header_list_new(struct h3_qpack *qpack, const struct http_head *head)
{
	size_t capacity = (size_t)head->n_headers + EXTRA_HEADERS;

	return (struct header_list){ arena_take(&qpack->scratch, capacity * sizeof(nghttp3_nv)),
				     0 };
}

static bool header_list_encode(struct h3_qpack *qpack, const struct header_list *list,
			       struct h3_block *ret_block)
{
	bool is_done = list->at &&
		       (qpack->encoder ||
			nghttp3_qpack_encoder_new(&qpack->encoder, 0, nghttp3_mem_default()) == 0);

	nghttp3_buf_reset(&qpack->prefix);
	nghttp3_buf_reset(&qpack->headers);
	if (is_done &&
	    nghttp3_qpack_encoder_encode(qpack->encoder, &qpack->prefix, &qpack->headers,
					 &qpack->instructions, 0, list->at, list->n) != 0) {
		nghttp3_qpack_encoder_del(TAKE(qpack->encoder));
		is_done = false;
	}
	arena_reset(&qpack->scratch);
	*ret_block = (struct h3_block){
		span_of(qpack->prefix.pos, nghttp3_buf_len(&qpack->prefix)),
		span_of(qpack->headers.pos, nghttp3_buf_len(&qpack->headers)),
	};
	return is_done;
}

bool h3_qpack_encode_response(struct h3_qpack *qpack, const struct http_head *head,
			      struct span date, struct h3_block *ret_block)
{
	struct header_list list = header_list_new(qpack, head);
	bool is_tunnel = head->body == HTTP_BODY_TUNNEL; /* RFC 9220 3: 200 instead of 101 */
	uint8_t status[MAX_DIGITS], length[MAX_DIGITS];

	header_list_add_number(&list, SPAN_LIT(":status"), is_tunnel ? 200 : head->status, status);
	header_list_add_all(qpack, &list, head);
	if (head->has_length && !is_tunnel)
		header_list_add_number(&list, SPAN_LIT("content-length"), head->body_length,
				       length);
	if (date.len && !http_head_find(head, HTTP_NAME_DATE))
		header_list_add(&list, SPAN_LIT("date"), date);
	return header_list_encode(qpack, &list, ret_block);
}

bool h3_qpack_encode_trailers(struct h3_qpack *qpack, const struct http_head *trailers,
			      struct h3_block *ret_block)
{
	struct header_list list = header_list_new(qpack, trailers);

	header_list_add_all(qpack, &list, trailers);
	return header_list_encode(qpack, &list, ret_block);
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
	nghttp3_buf_free(&qpack->headers, nghttp3_mem_default());
	nghttp3_buf_free(&qpack->instructions, nghttp3_mem_default());
	arena_fini(&qpack->scratch);
	free(qpack);
}
