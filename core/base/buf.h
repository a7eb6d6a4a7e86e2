/* SPDX-License-Identifier: Apache-2.0
 *
 * buf: a growable byte buffer with a maximum size, for composing text and collecting input. Body
 * bytes use chains instead (core/base/chain.h). One thread at a time.
 *
 * Errors are sticky: an append that exceeds the limit or runs out of memory changes nothing and
 * sets `failed`, so that the caller checks only once, at the end.
 */
#pragma once

#include "core/base/span.h"

struct buf {
	uint8_t *at; /* owned; NULL while nothing was appended */
	size_t len;
	size_t cap;
	size_t max_bytes;
	bool failed;
};

void buf_init(struct buf *buf, size_t max_bytes);
void buf_fini(struct buf *buf);
/* Resets `len` and `failed`, and keeps the memory. */
void buf_reset(struct buf *buf);

void buf_add(struct buf *buf, struct span bytes);
void buf_add_str(struct buf *buf, const char *s);
void buf_add_byte(struct buf *buf, uint8_t byte);
void buf_add_u16(struct buf *buf, size_t value); /* big-endian; fails above 65535 */
/* Percent-encodes all bytes except letters, digits and "-._~" (RFC 3986 2.3). */
void buf_add_percent(struct buf *buf, struct span bytes);
__attribute__((format(printf, 2, 3))) void buf_printf(struct buf *buf, const char *fmt, ...);

/* Reserves n bytes after `len`, or fails and returns NULL. Write them, then call buf_grew(). */
uint8_t *buf_reserve(struct buf *buf, size_t n);
void buf_grew(struct buf *buf, size_t n);
void buf_drop_front(struct buf *buf, size_t n);

static inline struct span buf_span(const struct buf *buf)
{
	return span_of(buf->at, buf->len);
}

/* The NUL-terminated text, borrowed until the next append; NULL if `failed` is set. */
const char *buf_text(struct buf *buf);
