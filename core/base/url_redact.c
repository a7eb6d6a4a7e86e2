/* SPDX-License-Identifier: Apache-2.0
 *
 * url_redact: a bit set holds the hashes of hosts and paths. It needs no lock and does not grow,
 * and a collision only hides another query.
 */
#include "core/base/url_redact.h"

#include <stdatomic.h>
#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/url_userinfo.h"

enum { N_BITS = 1 << 16, N_STARS = 3 };

static _Atomic uint8_t registered[N_BITS / 8];

/* The first URL in the text, without its scheme. SPAN_NONE: there is none. */
static struct span url_next(struct span text)
{
	const uint8_t *mark = text.len ? memmem(text.at, text.len, "://", strlen("://")) : NULL;
	size_t len = 0;

	if (!mark)
		return SPAN_NONE;
	text = span_from(text, (size_t)(mark - text.at) + strlen("://"));
	while (len < text.len && !strchr(" \t\r\n\"\\", text.at[len]))
		len++;
	return span_first(text, len - (len && strchr(":;,", text.at[len - 1]))); /* punctuation */
}

/* The offset of the query or the fragment, or the length if there is neither. */
static size_t url_path_end(struct span url)
{
	return MIN(span_find(url, '?'), span_find(url, '#'));
}

static size_t url_bit(struct span url)
{
	size_t userinfo_len = url_userinfo_len(url);

	url = span_from(url, userinfo_len ? userinfo_len + strlen("@") : 0);
	return hash_fixed(span_first(url, url_path_end(url)), 0) % N_BITS;
}

void url_redact_register(struct span url)
{
	size_t bit = url_bit(url_next(url));

	if (url_path_end(url) < url.len)
		atomic_fetch_or(&registered[bit / 8], (uint8_t)(1U << bit % 8));
}

size_t url_redact(char *text, size_t len, bool is_cut)
{
	struct span url;

	for (size_t at = 0; (url = url_next(span_of(text + at, len - at))).at;) {
		size_t bit = url_bit(url), offset = url_path_end(url) + 1;

		at = (size_t)((const char *)url.at - text);
		if (offset >= url.len || !(registered[bit / 8] & 1U << bit % 8))
			continue;
		size_t n_stars = MIN(url.len - offset, (size_t)N_STARS);
		memset(text + at + offset, '*', n_stars);
		memmove(text + at + offset + n_stars, text + at + url.len, len - at - url.len);
		len -= url.len - offset - n_stars;
	}
	return url_userinfo_redact(text, len, is_cut);
}

struct url_shown url_redacted(const char *url)
{
	struct url_shown shown;
	bool is_cut =
		snprintf(shown.text, sizeof(shown.text), "%s", url) >= (int)sizeof(shown.text);

	shown.text[url_redact(shown.text, strlen(shown.text), is_cut)] = '\0';
	return shown;
}
