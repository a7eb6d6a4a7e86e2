/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url: `guards[].signed_url`: checks a URL's signature and expiry, inline (about 2 us).
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/rule.h"
#include "edge/guard/secrets_file.h"
#include "edge/guard/signed_url_parse.h"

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
	int r = url->label ? cred_source_new(&setup, NULL, &url->keys, builder->error)
			   : err_new(-ENOMEM);
	if (r < 0) {
		builder->place = &conf->keys;
		signed_free(&url->rule);
		return err_pass(r);
	}
	cred_source_warn(url->keys, &conf->keys, builder->warnings);
	return err_pass(guard_add(builder, &url->rule));
}
