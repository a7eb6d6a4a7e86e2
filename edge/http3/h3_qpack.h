/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_qpack: converts between a struct http_head and a QPACK header block (RFC 9204), with nghttp3.
 *
 * The dynamic table is not used in either direction. Blocks are therefore independent, no stream
 * waits for another, and all connections of a worker share one coder. Decoded headers pass through
 * the validation of HTTP/2. One thread.
 */
#pragma once

#include "edge/http2/h2_header_decode.h"

struct h3_qpack;

/* Errors: -ENOMEM. */
int h3_qpack_new(struct h3_qpack **ret_qpack);
void h3_qpack_free(struct h3_qpack *qpack); /* NULL is fine */

/* Decodes a whole block, between h2_decode_begin() and h2_decode_end(). Returns H2_DECODED, or one
 * of the connection errors H2_DECODED_CODING and H2_DECODED_BOMB. */
enum h2_decoded h3_qpack_decode(struct h3_qpack *qpack, struct h2_decoder *decoder,
				struct span block);

/* Adds `date` unless it is empty or the head has one. Both return false without memory, and the
 * block is valid until the next call. */
bool h3_qpack_encode_response(struct h3_qpack *qpack, const struct http_head *head,
			      struct span date, struct span *ret_block);
bool h3_qpack_encode_trailers(struct h3_qpack *qpack, const struct http_head *trailers,
			      struct span *ret_block);

/* Check the client's encoder and decoder streams, on which only "Set Dynamic Table Capacity" to 0
 * and "Stream Cancellation" are valid. *in_integer starts as false. */
bool h3_qpack_encoder_stream_is_valid(struct span bytes);
bool h3_qpack_decoder_stream_is_valid(struct span bytes, bool *in_integer);
