/* SPDX-License-Identifier: Apache-2.0
 *
 * basic_auth: `guards[].basic`: HTTP Basic authentication against an htpasswd file.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/credentials.h"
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
	const struct guard_mark *mark;
	struct proofs *proofs; /* a reference */
};

static int check(struct kept_text *by, struct span credentials, struct buf *identity)
{
	size_t colon = span_find(credentials, ':');
	struct span name = span_first(credentials, colon);
	int r = users_check(by, name, span_from(credentials, colon + 1));

	if (r < 0)
		return err_pass(r);
	buf_add(identity, name);
	buf_add_byte(identity, '\0');
	return r == USERS_RIGHT ? PROOF_TRUE : PROOF_FALSE;
}

/* A cached user stays valid when another user's line changes. */
static uint64_t basis(struct kept_text *by, struct span credentials)
{
	return users_basis(by, span_first(credentials, span_find(credentials, ':')));
}

static enum guard_outcome ask_again(const struct basic *basic, struct guard_visit *visit)
{
	const char *challenge = arena_printf(visit->arena, "Basic realm=\"%s\", charset=\"UTF-8\"",
					     basic->conf->realm);

	return credentials_refuse(visit, basic->mark, REASON_GUARD_UNKNOWN, span_str(challenge));
}

static enum guard_outcome proved(struct guard_rule *rule, struct guard_visit *visit,
				 const struct proof *proof)
{
	const struct basic *basic = CONTAINER_OF(rule, struct basic, rule);

	if (proof->verdict == PROOF_FALSE)
		return ask_again(basic, visit);
	if (proof->verdict != PROOF_TRUE)
		return credentials_put_off(visit, basic->mark, proof->verdict);
	proof_identify(proof, visit);
	if (!basic->conf->forward)
		http_head_remove(visit->request, HTTP_NAME_AUTHORIZATION);
	return GUARD_PASSED;
}

static enum guard_outcome basic_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	struct basic *basic = CONTAINER_OF(rule, struct basic, rule);
	struct span text, pair;
	struct proof proof;

	int r = credentials_find(visit->request, SPAN_LIT("Basic"), &text);
	if (r == CREDENTIALS_THERE && text.len > 2 * (size_t)USERS_MAX_PASSWORD)
		r = CREDENTIALS_MALFORMED;
	if (r == CREDENTIALS_THERE)
		r = credentials_basic(text, visit->arena, &pair);
	if (r < 0)
		return credentials_put_off(visit, basic->mark, r);
	if (r != CREDENTIALS_THERE || pair.len > USERS_MAX_PASSWORD)
		return ask_again(basic, visit);
	if (!proofs_ask(basic->proofs, rule, visit, pair, &proof))
		return GUARD_WAITS;
	return proved(rule, visit, &proof);
}

static void basic_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	(void)rule;
	proofs_cancel(visit);
}

static void basic_free(struct guard_rule *rule)
{
	struct basic *basic = CONTAINER_OF(rule, struct basic, rule);

	proofs_unref(basic->proofs);
	free(basic);
}

static bool basic_tend(struct guard_rule *rule, struct kept_care *care)
{
	return kept_tend(proofs_kept(CONTAINER_OF(rule, struct basic, rule)->proofs), care);
}

static const struct proofs_kind basic_proofs = { .check = check,
						 .basis = basis,
						 .proved = proved,
						 .max_waiting = MAX_WAITING,
						 .max_waiting_client = MAX_WAITING_CLIENT };

static const struct guard_kind basic_kind = { .word = "basic",
					      .admit = basic_admit,
					      .cancel = basic_cancel,
					      .free = basic_free,
					      .tend = basic_tend };

int basic_rules_make(struct guard_make *make)
{
	const struct basic_conf *conf = &make->conf->basic;
	struct guard_rule *before = guard_before(make, &basic_kind, 0);
	const struct kept_setup setup = { .read = users_read,
					  .file = conf->users,
					  .max_bytes = MAX_FILE_BYTES };

	if (!conf->set)
		return 0;
	struct basic *basic = calloc(1, sizeof(*basic));
	if (!basic)
		return err_new(-ENOMEM);
	basic->rule = (struct guard_rule){ &basic_kind, GUARD_STAGE_IDENTITY };
	basic->conf = conf;
	basic->mark = guard_mark(make, conf->name, conf->dry_run);
	struct proofs *kept = before ? CONTAINER_OF(before, struct basic, rule)->proofs : NULL;
	int r = basic->mark ? proofs_new(&basic_proofs, &setup, kept, &basic->proofs, make->text)
			    : err_new(-ENOMEM);
	if (r < 0) {
		make->place = &conf->users;
		basic_free(&basic->rule);
		return err_pass(r);
	}
	kept_warn(proofs_kept(basic->proofs), &conf->users, make->warnings);
	return err_pass(guard_add(make, &basic->rule));
}
