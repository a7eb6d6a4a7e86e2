/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url_parse: one pass over the query separates the signature's parameters from signed ones.
 */
#include "edge/guard/signed_url_parse.h"

#include <inttypes.h>

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/http_char.h"

enum { PARAM_EXPIRES, PARAM_KEY_ID, PARAM_SIGNATURE, N_PARAMS };

static const struct span param_names[N_PARAMS] = {
	[PARAM_EXPIRES] = { (const uint8_t *)"expires", 7 },
	[PARAM_KEY_ID] = { (const uint8_t *)"key_id", 6 },
	[PARAM_SIGNATURE] = { (const uint8_t *)"signature", 9 },
};

static int signature_param_index(struct span name)
{
	for (int i = 0; i < N_PARAMS; i++) {
		if (span_eq(name, param_names[i]))
			return i;
	}
	return -1;
}

/* False if an origin could parse it differently: some read `;b=2` or `%62=2` as `b`. */
static bool param_is_unambiguous(struct span part, struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		if (!http_char_is(name.at[i], HTTP_CHAR_NAME) && name.at[i] != '_')
			return false;
	}
	return span_find(part, ';') == part.len;
}

static bool param_is_signed(const struct signed_conf *conf, struct span part, struct span name)
{
	for (size_t i = 0; i < conf->n_parameters; i++) {
		if (span_eq(name, span_str(conf->parameters[i])))
			return true;
	}
	return !conf->parameters_set || !param_is_unambiguous(part, name);
}

/* Returns false if one of the signature's parameters is repeated. */
static bool signature_parse_query(const struct signed_conf *conf, struct span query,
				  struct span *params, uint8_t *text, size_t *len)
{
	uint8_t before = '?';
	struct span part;

	while (span_cut(&query, '&', &part)) {
		size_t equals = span_find(part, '=');
		struct span name = span_first(part, equals);
		int at = signature_param_index(name);
		if (at >= 0 && params[at].at)
			return false;
		if (at >= 0) {
			params[at] = span_from(part, equals + 1);
		} else if (part.len && param_is_signed(conf, part, name)) {
			text[(*len)++] = before;
			memcpy(text + *len, part.at, part.len);
			*len += part.len;
			before = '&';
		}
	}
	return true;
}

int url_signature_parse(const struct signed_conf *conf, const struct http_head *request,
			struct arena *arena, struct url_signature *ret_signature)
{
	size_t capacity = request->host.len + 1 + request->path.len + 1 + request->query.len + 1;
	struct span params[N_PARAMS] = { 0 }, host = request->host, path = request->path;
	uint64_t expires_s;
	size_t len = 0, code_len;
	uint8_t code[64];

	enum { DIGITS = 20 };
	uint8_t *text = arena_take_bytes(arena, capacity + DIGITS);
	if (!text)
		return err_new(-ENOBUFS);
	if (host.len)
		memcpy(text, host.at, host.len);
	len = host.len;
	text[len++] = '\n';
	if (path.len)
		memcpy(text + len, path.at, path.len);
	len += path.len;
	if (!signature_parse_query(conf, request->query, params, text, &len))
		return SIGNATURE_MALFORMED;
	if (!params[PARAM_SIGNATURE].at)
		return SIGNATURE_NONE;
	struct span expires = params[PARAM_EXPIRES], signature = params[PARAM_SIGNATURE];
	if (!expires.at || expires.len > DIGITS || !span_to_u64(expires, INT64_MAX, &expires_s) ||
	    signature.len > sizeof(code) || !crypto_from_base64url(signature, code, &code_len) ||
	    code_len != CRYPTO_HASH_BYTES)
		return SIGNATURE_MALFORMED;
	text[len++] = '\n';
	memcpy(text + len, expires.at, expires.len);
	*ret_signature = (struct url_signature){ .key_id = params[PARAM_KEY_ID],
						 .expires_s = (int64_t)expires_s,
						 .text = span_of(text, len + expires.len) };
	memcpy(ret_signature->code, code, CRYPTO_HASH_BYTES);
	return SIGNATURE_READ;
}

int url_signature_strip(struct http_head *request)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < N_PARAMS; i++)
		r = http_query_drop(request, param_names[i]);
	return err_pass(r);
}
