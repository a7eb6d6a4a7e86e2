/* SPDX-License-Identifier: Apache-2.0
 *
 * basic_auth: `guards[].basic`: HTTP Basic authentication against an htpasswd file.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/authorization_header.h"
#include "edge/guard/htpasswd.h"

enum {
	MAX_FILE_BYTES = 16 << 20,
	/* A check can take 100 ms. A browser causes one at a time, however many requests it sends.
	 */
	MAX_WAITING = 64,
	MAX_WAITING_CLIENT = 8,
};

struct basic {
	struct guard_rule rule;
	const struct basic_conf *conf; /* borrowed */
	const struct guard_label *label;
	struct auth_cache *cache; /* a reference */
};

static int basic_verify(struct cred_data *data, struct span credentials, struct buf *identity)
{
	size_t colon = span_find(credentials, ':');
	struct span name = span_first(credentials, colon);
	int r = htpasswd_check(data, name, span_from(credentials, colon + 1));

	if (r < 0)
		return err_pass(r);
	buf_add(identity, name);
	buf_add_byte(identity, '\0');
	return r == HTPASSWD_MATCH ? AUTH_VALID : AUTH_INVALID;
}

/* A cached user stays valid when another user's line changes. */
static uint64_t basic_user_version(struct cred_data *data, struct span credentials)
{
	return htpasswd_version(data, span_first(credentials, span_find(credentials, ':')));
}

static enum guard_outcome basic_challenge(const struct basic *basic, struct guard_request *req)
{
	const char *challenge = arena_printf(req->arena, "Basic realm=\"%s\", charset=\"UTF-8\"",
					     basic->conf->realm);

	return credentials_refuse(req, basic->label, REASON_GUARD_BAD_LOGIN, span_str(challenge));
}

static enum guard_outcome on_basic_result(struct guard_rule *rule, struct guard_request *req,
					  const struct auth_result *result)
{
	const struct basic *basic = CONTAINER_OF(rule, struct basic, rule);

	if (result->verdict == AUTH_INVALID)
		return basic_challenge(basic, req);
	if (result->verdict != AUTH_VALID)
		return credentials_retry_later(req, basic->label, result->verdict);
	auth_set_identity(result, req);
	if (!basic->conf->forward)
		http_head_remove(req->request, HTTP_NAME_AUTHORIZATION);
	return GUARD_PASSED;
}

static enum guard_outcome basic_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct basic *basic = CONTAINER_OF(rule, struct basic, rule);
	struct span text, pair;
	struct auth_result result;

	int r = credentials_find(req->request, SPAN_LIT("Basic"), &text);
	if (r == CREDENTIALS_FOUND && text.len > 2 * (size_t)HTPASSWD_MAX_PASSWORD)
		r = CREDENTIALS_MALFORMED;
	if (r == CREDENTIALS_FOUND)
		r = credentials_basic(text, req->arena, &pair);
	if (r < 0)
		return credentials_retry_later(req, basic->label, r);
	if (r != CREDENTIALS_FOUND || pair.len > HTPASSWD_MAX_PASSWORD)
		return basic_challenge(basic, req);
	if (!auth_cache_verify(basic->cache, rule, req, pair, &result))
		return GUARD_WAITS;
	return on_basic_result(rule, req, &result);
}

static void basic_cancel(struct guard_rule *rule, struct guard_request *req)
{
	(void)rule;
	auth_cache_cancel(req);
}

static void basic_free(struct guard_rule *rule)
{
	struct basic *basic = CONTAINER_OF(rule, struct basic, rule);

	auth_cache_unref(basic->cache);
	free(basic);
}

static bool basic_update(struct guard_rule *rule, struct cred_updater *updater)
{
	return cred_source_update(auth_cache_source(CONTAINER_OF(rule, struct basic, rule)->cache),
				  updater);
}

static const struct auth_method basic_method = { .check = basic_verify,
						 .version = basic_user_version,
						 .on_result = on_basic_result,
						 .max_waiting = MAX_WAITING,
						 .max_waiting_client = MAX_WAITING_CLIENT };

static const struct guard_kind basic_kind = { .name = "basic",
					      .admit = basic_admit,
					      .cancel = basic_cancel,
					      .free = basic_free,
					      .update = basic_update };

int basic_rules_make(struct guard_builder *builder)
{
	const struct basic_conf *conf = &builder->conf->basic;
	struct guard_rule *before = guard_previous_rule(builder, &basic_kind, 0);
	const void *place = conf->users ? (const void *)&conf->users : conf->accounts;
	CLEANUP(buf_fini) struct buf accounts;

	buf_init(&accounts, MAX_FILE_BYTES);
	for (size_t i = 0; i < conf->n_accounts; i++)
		buf_printf(&accounts, "%s\n", conf->accounts[i]);
	const struct cred_setup setup = { .read = htpasswd_read,
					  .file = conf->users,
					  .text = conf->n_accounts ? buf_text(&accounts) : NULL,
					  .max_bytes = MAX_FILE_BYTES };

	if (!conf->set)
		return 0;
	struct basic *basic = accounts.failed ? NULL : calloc(1, sizeof(*basic));
	if (!basic)
		return err_new(-ENOMEM);
	basic->rule = (struct guard_rule){ &basic_kind, GUARD_STAGE_IDENTITY };
	basic->conf = conf;
	basic->label = guard_label_new(builder, conf->name, conf->dry_run);
	struct auth_cache *previous =
		before ? CONTAINER_OF(before, struct basic, rule)->cache : NULL;
	int r = basic->label ? auth_cache_new(&basic_method, &setup, previous, &basic->cache,
					      builder->error)
			     : err_new(-ENOMEM);
	if (r < 0) {
		builder->place = place;
		basic_free(&basic->rule);
		return err_pass(r);
	}
	cred_source_warn(auth_cache_source(basic->cache), place, builder->warnings);
	return err_pass(guard_add(builder, &basic->rule));
}
