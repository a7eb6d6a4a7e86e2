/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url: `guards[].signed_url`: checks a URL's signature and expiry, inline (about 2 us).
 */
#include "edge/guard/signed_url.h"

#include <inttypes.h>

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/htpasswd.h"
#include "edge/guard/rule.h"
#include "edge/http/http_char.h"

/* One pass over the query separates the signature's parameters from signed ones. */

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
	if (span_in(name, conf->parameters, conf->n_parameters))
		return true;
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

/* ---- the rule ---- */

enum { MAX_FILE_BYTES = 1 << 20, MIN_SECRET_BYTES = 16 };

struct signed_url {
	struct guard_rule rule;
	const struct signed_conf *conf; /* borrowed */
	const struct guard_label *label;
	struct cred_source *keys; /* a reference */
};

static const char *signed_key_error(const struct secret_entry *key)
{
	return key->verbatim.len < MIN_SECRET_BYTES ? "expected a secret of 16 bytes or more"
						    : NULL;
}

static const char *signed_key_warning(const struct secret_entry *key)
{
	for (size_t i = 0; i < key->name.len; i++) {
		uint8_t byte = key->name.at[i];
		if (byte <= ' ' || byte >= 0x7f || byte == '&' || byte == '#')
			return "the key ID cannot appear in a URL unencoded, so it can never "
			       "match; "
			       "use letters, digits, `-` and `_`";
	}
	if (key->has_remark)
		return "the secret ends at the second colon and the rest is ignored; use a secret "
		       "without colons, and put comments on a line that starts with #";
	if (memmem(key->secret.at, key->secret.len, " #", 2))
		return "the text after # is part of the secret; put comments on their own line";
	return key->secret.len < MIN_SECRET_BYTES
		       ? "the secret has less than 16 bytes without the blanks around it; use a "
			 "longer one"
		       : NULL;
}

static int signed_read_keys(struct span text, int arg, struct cred_data **ret_data, char *reterr)
{
	static const struct secret_checks checks = { signed_key_error, signed_key_warning };

	(void)arg;
	return err_pass(secrets_file_read(text, &checks, ret_data, reterr));
}

static bool is_signed_with(struct span secret, const struct url_signature *signature)
{
	uint8_t code[CRYPTO_HASH_BYTES];

	return secret.len >= MIN_SECRET_BYTES &&
	       crypto_hmac_sha256(secret, signature->text, code) == 0 &&
	       crypto_equal(span_of(code, sizeof(code)),
			    span_of(signature->code, sizeof(signature->code)));
}

/* A signer that reads the same file may or may not strip the blanks around a secret. */
static bool signature_is_valid(struct cred_source *source, const struct url_signature *signature)
{
	struct cred_data *keys = cred_source_data(source);
	const struct secret_entry *key = keys ? secrets_file_find(keys, signature->key_id) : NULL;

	return key &&
	       (is_signed_with(key->secret, signature) ||
		(key->verbatim.len != key->secret.len && is_signed_with(key->verbatim, signature)));
}

static enum guard_outcome signed_admit(struct guard_rule *rule, struct guard_request *req)
{
	const struct signed_url *url = CONTAINER_OF(rule, struct signed_url, rule);
	struct url_signature signature;

	int r = url_signature_parse(url->conf, req->request, req->arena, &signature);
	if (r >= 0 && url_signature_strip(req->request) < 0)
		r = -ENOBUFS;
	if (r < 0)
		return guard_refuse(req, url->label, REASON_CLIENT_HEAD_LARGE);
	if (r != SIGNATURE_READ || !signature_is_valid(url->keys, &signature))
		return guard_refuse(req, url->label, REASON_GUARD_UNSIGNED);
	if (signature.expires_s <= loop_wall_s(req->worker->loop))
		return guard_refuse(req, url->label, REASON_GUARD_EXPIRED);
	return GUARD_PASSED;
}

static void signed_free(struct guard_rule *rule)
{
	struct signed_url *url = CONTAINER_OF(rule, struct signed_url, rule);

	cred_source_unref(url->keys);
	free(url);
}

static bool signed_update(struct guard_rule *rule, struct cred_updater *updater)
{
	return cred_source_update(CONTAINER_OF(rule, struct signed_url, rule)->keys, updater);
}

static const struct guard_kind signed_kind = {
	.name = "signed_url", .admit = signed_admit, .free = signed_free, .update = signed_update
};

int signed_rules_make(struct guard_builder *builder)
{
	const struct signed_conf *conf = &builder->conf->signed_url;
	const struct cred_setup setup = { .read = signed_read_keys,
					  .file = conf->keys,
					  .max_bytes = MAX_FILE_BYTES };

	if (!conf->set)
		return 0;
	struct signed_url *url = calloc(1, sizeof(*url));
	if (!url)
		return err_new(-ENOMEM);
	url->rule = (struct guard_rule){ &signed_kind, GUARD_STAGE_IDENTITY };
	url->conf = conf;
	url->label = guard_label_new(builder, conf->name, conf->dry_run);
	struct guard_rule *before = guard_previous_rule(builder, &signed_kind, 0);
	struct cred_source *keys =
		before ? CONTAINER_OF(before, struct signed_url, rule)->keys : NULL;
	int r = url->label ? cred_source_new(&setup, keys, &url->keys, builder->error)
			   : err_new(-ENOMEM);
	if (r < 0) {
		builder->place = &conf->keys;
		signed_free(&url->rule);
		return err_pass(r);
	}
	cred_source_warn(url->keys, &conf->keys, builder->warnings);
	return err_pass(guard_add(builder, &url->rule));
}
