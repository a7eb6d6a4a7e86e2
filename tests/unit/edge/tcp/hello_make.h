/* SPDX-License-Identifier: Apache-2.0
 *
 * hello_make: a ClientHello as a test wishes it, right or wrong.
 */
#pragma once

#include <string.h>

#include "core/base/obj.h"
#include "edge/tcp/client_hello.h"

struct hello_bytes {
	size_t len;
	uint8_t at[2 * TLS_HELLO_MAX_BYTES];
};

static inline void hello_add(struct hello_bytes *out, const void *bytes, size_t len)
{
	MUST(len <= sizeof(out->at) - out->len);
	if (len)
		memcpy(out->at + out->len, bytes, len);
	out->len += len;
}

static inline void hello_add_u16(struct hello_bytes *out, size_t value)
{
	const uint8_t bytes[] = { (uint8_t)(value >> 8), (uint8_t)value };

	hello_add(out, bytes, 2);
}

/* The message: its extensions are given as they stand in it. */
static inline void hello_message(struct hello_bytes *out, const void *extensions, size_t len)
{
	static const uint8_t middle[] = { 0, 0, 4, 0x0a, 0x0a, 0x13, 0x01, 1, 0 }; /* GREASE */
	size_t body = 2 + 32 + sizeof(middle) + (extensions ? 2 + len : 0);
	const uint8_t head[] = { 1, 0, (uint8_t)(body >> 8), (uint8_t)body, 3, 3 };
	const uint8_t random[32] = { 7 };

	out->len = 0;
	hello_add(out, head, sizeof(head));
	hello_add(out, random, sizeof(random));
	hello_add(out, middle, sizeof(middle));
	if (extensions) {
		hello_add_u16(out, len);
		hello_add(out, extensions, len);
	}
}

/* In records of so many bytes each. */
static inline void hello_records(struct hello_bytes *out, const struct hello_bytes *message,
				 size_t record_bytes)
{
	static const uint8_t head[] = { 22, 3, 1 };

	out->len = 0;
	for (size_t at = 0; at < message->len; at += record_bytes) {
		size_t part = MIN(record_bytes, message->len - at);
		hello_add(out, head, sizeof(head));
		hello_add_u16(out, part);
		hello_add(out, message->at + at, part);
	}
}

/* GREASE, the name, the protocols as RFC 7301 lists them; either may be NULL. */
static inline void hello_ask(struct hello_bytes *out, const char *name, const char *protocols)
{
	static const uint8_t grease[] = { 0x1a, 0x1a, 0, 1, 0 };
	struct hello_bytes extensions = { 0 }, message;

	hello_add(&extensions, grease, sizeof(grease));
	if (name) {
		hello_add_u16(&extensions, 0);
		hello_add_u16(&extensions, strlen(name) + 5);
		hello_add_u16(&extensions, strlen(name) + 3);
		hello_add(&extensions, "", 1);
		hello_add_u16(&extensions, strlen(name));
		hello_add(&extensions, name, strlen(name));
	}
	if (protocols) {
		hello_add_u16(&extensions, 16);
		hello_add_u16(&extensions, strlen(protocols) + 2);
		hello_add_u16(&extensions, strlen(protocols));
		hello_add(&extensions, protocols, strlen(protocols));
	}
	hello_message(&message, extensions.at, extensions.len);
	hello_records(out, &message, TLS_HELLO_MAX_BYTES);
}
