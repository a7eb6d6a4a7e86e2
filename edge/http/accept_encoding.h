/* SPDX-License-Identifier: Apache-2.0
 *
 * accept_encoding: parses Accept-Encoding (RFC 9110 12.5.3) and normalizes it, so that the cache
 * stores one response for all equivalent spellings. Pure.
 */
#pragma once

#include "edge/http/message.h"

/* The known codings, in the order of the normalized text. */
/* clang-format off */
#define HTTP_CODINGS(X) \
	X(BR,       "br") \
	X(DEFLATE,  "deflate") \
	X(GZIP,     "gzip")       /* x-gzip, too (RFC 9110 8.4.1.3) */ \
	X(ZSTD,     "zstd") \
	X(IDENTITY, "identity")
/* clang-format on */
enum http_coding {
#define X(ID, name) HTTP_CODING_##ID,
	HTTP_CODINGS(X)
#undef X
		HTTP_N_CODINGS
};
#define HTTP_CODING_BIT(coding) (1u << (coding))
#define HTTP_CODINGS_ALL        (HTTP_CODING_BIT(HTTP_N_CODINGS) - 1)

struct accept_encoding {
	bool present;      /* without the header any coding is allowed, but only identity is safe */
	unsigned accepted; /* HTTP_CODING_BIT() of each with a q above 0 */
	uint16_t q_permille[HTTP_N_CODINGS]; /* unlisted identity gets 1, to rank last */
};

/* Reads all lines of the header. Skips malformed elements; a repeated coding gets its lower q. */
void accept_encoding_read(const struct http_head *request, struct accept_encoding *ret_accept);

/* Returns the client's preferred coding in `among`; the first wins a tie. Returns IDENTITY if the
 * client prefers that, or sent no Accept-Encoding. */
enum http_coding accept_encoding_choose(const struct http_head *request,
					const enum http_coding *among, size_t n);

enum { ACCEPT_ENCODING_TEXT_BYTES = 40 };
/* Writes an equivalent header value, NUL-terminated, such as "br,gzip" or "": the accepted codings
 * of `among`, then "identity;q=0" if identity is refused. */
struct span accept_encoding_text(const struct accept_encoding *accept, unsigned among,
				 char text[ACCEPT_ENCODING_TEXT_BYTES]);
