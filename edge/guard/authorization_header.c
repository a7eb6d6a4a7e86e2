/* SPDX-License-Identifier: Apache-2.0
 *
 * authorization_header: accepts exactly one header, with one scheme and one token68.
 */
#include "edge/guard/authorization_header.h"

#include "core/base/crypto.h"
#include "core/base/error.h"

int credentials_find(const struct http_head *request, struct span scheme, struct span *ret_text)
{
	const struct http_header *found = NULL;

	for (size_t i = 0; i < request->n_headers; i++) {
		if (request->headers[i].id != HTTP_NAME_AUTHORIZATION)
			continue;
		if (found)
			return CREDENTIALS_MALFORMED;
		found = &request->headers[i];
	}
	if (!found)
		return CREDENTIALS_NONE;
	size_t end = span_find(found->value, ' ');
	if (!span_ieq(span_first(found->value, end), scheme))
		return CREDENTIALS_NONE;
	struct span text = span_trim(span_from(found->value, end));
	if (text.len == 0 || span_find(text, ' ') < text.len || span_find(text, ',') < text.len)
		return CREDENTIALS_MALFORMED;
	*ret_text = text;
	return CREDENTIALS_FOUND;
}

int credentials_basic(struct span text, struct arena *arena, struct span *ret_pair)
{
	uint8_t *pair = arena_take_bytes(arena, text.len / 4 * 3 + 1);
	size_t len;

	if (!pair)
		return err_new(-ENOBUFS);
	if (!crypto_from_base64(text, pair, &len))
		return CREDENTIALS_MALFORMED;
	for (size_t i = 0; i < len; i++) {
		if (pair[i] < 0x20 || pair[i] == 0x7f)
			return CREDENTIALS_MALFORMED; /* RFC 7617 2 */
	}
	if (span_find(span_of(pair, len), ':') == len)
		return CREDENTIALS_MALFORMED;
	*ret_pair = span_of(pair, len);
	return CREDENTIALS_FOUND;
}

enum guard_outcome credentials_refuse(struct guard_request *req, const struct guard_label *label,
				      enum close_reason reason, struct span challenge)
{
	enum guard_outcome outcome = guard_refuse(req, label, reason);

	if (outcome == GUARD_REFUSED &&
	    (!challenge.at || guard_set_header(req, SPAN_LIT("WWW-Authenticate"), challenge) < 0))
		req->refusal.reason = REASON_CLIENT_HEAD_LARGE;
	return outcome;
}
