/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth: `guards[].ask`: an external service authorizes each request. A 2xx response allows
 * it; a challenge, a redirect to a login page or a 403 is passed on to the client.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/guard/rule.h"

struct ask {
	struct guard_rule rule;
	const struct ask_conf *conf; /* borrowed */
	const struct guard_mark *mark;
};

/* Copies all headers with this name to the client's response. */
static int hand_on(struct guard_visit *visit, const struct http_head *answer, struct span name)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < answer->n_fields; i++) {
		if (!span_ieq(answer->fields[i].name, name))
			continue;
		struct span value = arena_copy(visit->arena, answer->fields[i].value);
		r = value.at ? guard_say_also(visit, name, value) : err_new(-ENOBUFS);
	}
	return err_pass(r);
}

static struct span field_of(const struct http_head *answer, const char *name)
{
	for (size_t i = 0; name && i < answer->n_fields; i++) {
		if (span_ieq(answer->fields[i].name, span_str(name)))
			return answer->fields[i].value;
	}
	return SPAN_NONE;
}

/* Sets the user, and adds claims to those that earlier rules found. */
static int identify(const struct ask_conf *conf, struct guard_visit *visit,
		    const struct http_head *answer)
{
	struct span user = field_of(answer, conf->user);
	struct buf claims;

	if (user.len) {
		visit->identity.user = arena_copy(visit->arena, user);
		if (!visit->identity.user.at)
			return err_new(-ENOBUFS);
	}
	if (conf->n_claims == 0)
		return 0;
	buf_init(&claims, visit->arena->max_bytes);
	for (size_t i = 0; i < conf->n_claims; i++) {
		buf_add(&claims, span_str(conf->claims[i].name));
		buf_add_byte(&claims, '\0');
		buf_add(&claims, field_of(answer, conf->claims[i].field));
		buf_add_byte(&claims, '\0');
	}
	buf_add(&claims, visit->identity.claims);
	struct span all = claims.failed ? SPAN_NONE : arena_copy(visit->arena, buf_span(&claims));
	buf_fini(&claims);
	if (!all.at)
		return err_new(-ENOBUFS);
	visit->identity.claims = all;
	return 0;
}

static enum guard_outcome unheard(const struct ask *ask, struct guard_visit *visit, unsigned status)
{
	LOG_WARN("guard.unheard", kv_str("rule", ask->mark->name), kv_str("pool", ask->conf->pool),
		 kv_uint("status", status));
	if (ask->conf->when_unheard == ASK_PASS)
		return GUARD_PASSED;
	return guard_refuse(visit, ask->mark, REASON_GUARD_UNHEARD);
}

static enum guard_outcome refuse(const struct ask *ask, struct guard_visit *visit,
				 const struct http_head *answer)
{
	enum guard_outcome outcome = guard_refuse(visit, ask->mark, REASON_GUARD_ASKED);

	if (outcome != GUARD_REFUSED)
		return outcome;
	visit->refusal.status = answer->status;
	if (hand_on(visit, answer, SPAN_LIT("WWW-Authenticate")) < 0 ||
	    hand_on(visit, answer, SPAN_LIT("Location")) < 0 ||
	    hand_on(visit, answer, SPAN_LIT("Set-Cookie")) < 0)
		return guard_refuse(visit, ask->mark, REASON_CLIENT_HEAD_LARGE);
	return outcome;
}

static enum guard_outcome judge(struct guard_visit *visit, const struct http_head *answer)
{
	const struct ask *ask = visit->waiting;
	unsigned status = answer ? answer->status : 0;

	if (status / 100 == 2) {
		if (identify(ask->conf, visit, answer) < 0 ||
		    hand_on(visit, answer, SPAN_LIT("Set-Cookie")) < 0)
			return guard_refuse(visit, ask->mark, REASON_CLIENT_HEAD_LARGE);
		return GUARD_PASSED;
	}
	bool sends_away = (status == 302 || status == 303 || status == 307) &&
			  http_head_find(answer, HTTP_NAME_LOCATION);
	if (status == 401 || status == 403 || sends_away)
		return refuse(ask, visit, answer);
	return unheard(ask, visit, status);
}

static enum guard_outcome ask_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	struct ask *ask = CONTAINER_OF(rule, struct ask, rule);
	const struct guard_question question = {
		.pool = ask->conf->pool,
		.target = span_str(ask->conf->path),
		.timeout_ms = ask->conf->timeout_ms,
		.judge = judge,
	};

	visit->waiting = ask;
	if (visit->ask(visit, &question) < 0)
		return guard_refuse(visit, ask->mark, REASON_MEMORY);
	return GUARD_WAITS;
}

static void ask_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	(void)rule;
	visit->ask(visit, NULL);
}

static void ask_free(struct guard_rule *rule)
{
	free(CONTAINER_OF(rule, struct ask, rule));
}

static const struct guard_kind ask_kind = {
	.word = "forward_auth", .admit = ask_admit, .cancel = ask_cancel, .free = ask_free
};

int forward_auth_rules_make(struct guard_make *make)
{
	const struct ask_conf *conf = &make->conf->ask;

	if (!conf->set)
		return 0;
	struct ask *ask = calloc(1, sizeof(*ask));
	if (!ask)
		return err_new(-ENOMEM);
	ask->rule = (struct guard_rule){ &ask_kind, GUARD_STAGE_ASK };
	ask->conf = conf;
	ask->mark = guard_mark(make, conf->name, conf->dry_run);
	if (!ask->mark) {
		ask_free(&ask->rule);
		return err_new(-ENOMEM);
	}
	return err_pass(guard_add(make, &ask->rule));
}
