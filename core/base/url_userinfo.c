/* SPDX-License-Identifier: Apache-2.0
 *
 * url_userinfo: errs on the side of redacting too much, because a URL may be part of a sentence,
 * and a password may contain "@".
 */
#include "core/base/url_userinfo.h"

#include "core/base/obj.h"

/* The length of the URL authority at the start of the text. */
static size_t authority_len(struct span text)
{
	size_t i = 0;

	while (i < text.len && !(text.at[i] && strchr("/?#\\ \t\"<>", text.at[i])))
		i++;
	return i;
}

size_t url_userinfo_len(struct span text)
{
	size_t len = authority_len(text);

	while (len > 0 && text.at[len - 1] != '@')
		len--;
	return len ? len - 1 : 0;
}

/* In a truncated URL, the text after the colon may be a password rather than a port. */
static size_t redacted_len(struct span text, bool is_cut)
{
	struct span authority = span_first(text, authority_len(text));
	size_t len = url_userinfo_len(text);

	if (len == 0 && span_find(authority, '@') == authority.len &&
	    span_find(authority, ':') < authority.len &&
	    ((is_cut && authority.len == text.len) || span_ends(authority, SPAN_LIT("..."))))
		return authority.len;
	return len;
}

size_t url_userinfo_redact(char *text, size_t len, bool is_cut)
{
	static const char before[] = "://", mask[] = "***";
	char *at = text;

	while ((at = memmem(at, len - (size_t)(at - text), before, strlen(before)))) {
		at += strlen(before);
		size_t left = len - (size_t)(at - text);
		size_t n_hidden = redacted_len(span_of(at, left), is_cut);
		size_t n_mask = MIN(n_hidden, strlen(mask));
		memcpy(at, mask, n_mask);
		memmove(at + n_mask, at + n_hidden, left - n_hidden);
		len -= n_hidden - n_mask;
	}
	return len;
}
