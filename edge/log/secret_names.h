/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_names: decides for all logs whether a parameter, cookie or header holds a secret. A name
 * is decoded and split into words, so `accessToken`, `access-token` and `access%5Ftoken` are equal.
 * Pure, and allocates nothing.
 */
#pragma once

#include "core/base/span.h"

/* What the configuration adds to the built-in names. Borrowed. */
struct secret_names {
	const char **words; /* match whole words of a name */
	size_t n_words;
	const char **parts; /* match anywhere in a name */
	size_t n_parts;
};

bool secret_names_match(const struct secret_names *names, struct span name);
/* Whether any name in a text of unknown format matches. */
bool secret_names_occur_in(const struct secret_names *names, struct span text);

struct escaped_byte {
	uint8_t byte;
	size_t len; /* of its spelling */
};

/* The first byte of a text that is not empty, which may be spelled %3D, %253D or \x3d. */
struct escaped_byte secret_names_unescape(struct span text);

static inline struct escaped_byte secret_names_next_byte(struct span text)
{
	return text.at[0] == '%' || text.at[0] == '\\' ? secret_names_unescape(text)
						       : (struct escaped_byte){ text.at[0], 1 };
}
