/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url: `guards[].signed_url`: checks a URL's signature and expiry, inline (about 2 us).
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/rule.h"
#include "edge/guard/secrets_file.h"
#include "edge/guard/url_signature.h"

enum { MAX_FILE_BYTES = 1 << 20, MIN_SECRET_BYTES = 16 };

struct signed_url {
	struct guard_rule rule;
	const struct signed_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct kept *keys; /* a reference */
};

static const char *key_error(const struct named *key)
{
	return key->verbatim.len < MIN_SECRET_BYTES ? "expected a secret of 16 bytes or more"
						    : NULL;
}

static const char *key_warning(const struct named *key)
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

static int keys_read(struct span text, int arg, struct kept_text **ret_made, char *reterr)
{
	static const struct named_checks checks = { key_error, key_warning };

	(void)arg;
	return err_pass(named_read(text, &checks, ret_made, reterr));
}

static bool is_signed_with(struct span secret, const struct signature *signature)
{
	uint8_t code[CRYPTO_HASH_BYTES];

	return secret.len >= MIN_SECRET_BYTES &&
	       crypto_hmac_sha256(secret, signature->text, code) == 0 &&
	       crypto_equal(span_of(code, sizeof(code)),
			    span_of(signature->code, sizeof(signature->code)));
}

/* A signer that reads the same file may or may not strip the blanks around a secret. */
static bool is_right(struct kept *kept, const struct signature *signature)
{
	struct kept_text *keys = kept_look(kept);
	const struct named *key = keys ? named_find(keys, signature->key_id) : NULL;

	return key &&
	       (is_signed_with(key->secret, signature) ||
		(key->verbatim.len != key->secret.len && is_signed_with(key->verbatim, signature)));
}

static enum guard_outcome signed_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct signed_url *url = CONTAINER_OF(rule, struct signed_url, rule);
	struct signature signature;

	int r = signature_read(url->conf, visit->request, visit->arena, &signature);
	if (r >= 0 && signature_drop(visit->request) < 0)
		r = -ENOBUFS;
	if (r < 0)
		return guard_refuse(visit, url->mark, REASON_CLIENT_HEAD_LARGE);
	if (r != SIGNATURE_READ || !is_right(url->keys, &signature))
		return guard_refuse(visit, url->mark, REASON_GUARD_UNSIGNED);
	if (signature.expires_s <= loop_wall_s(visit->site->loop))
		return guard_refuse(visit, url->mark, REASON_GUARD_EXPIRED);
	return GUARD_PASSED;
}

static void signed_free(struct guard_rule *rule)
{
	struct signed_url *url = CONTAINER_OF(rule, struct signed_url, rule);

	kept_unref(url->keys);
	free(url);
}

static bool signed_tend(struct guard_rule *rule, struct kept_care *care)
{
	return kept_tend(CONTAINER_OF(rule, struct signed_url, rule)->keys, care);
}

static const struct guard_kind signed_kind = {
	.word = "signed_url", .admit = signed_admit, .free = signed_free, .tend = signed_tend
};

int signed_rules_make(struct guard_make *make)
{
	const struct signed_conf *conf = &make->conf->signed_url;
	const struct kept_setup setup = { .read = keys_read,
					  .file = conf->keys,
					  .max_bytes = MAX_FILE_BYTES };

	if (!conf->set)
		return 0;
	struct signed_url *url = calloc(1, sizeof(*url));
	if (!url)
		return err_new(-ENOMEM);
	url->rule = (struct guard_rule){ &signed_kind, GUARD_STAGE_IDENTITY };
	url->conf = conf;
	url->mark = guard_mark(make, conf->name, conf->dry_run);
	int r = url->mark ? kept_new(&setup, NULL, &url->keys, make->text) : err_new(-ENOMEM);
	if (r < 0) {
		make->place = &conf->keys;
		signed_free(&url->rule);
		return err_pass(r);
	}
	kept_warn(url->keys, &conf->keys, make->warnings);
	return err_pass(guard_add(make, &url->rule));
}
