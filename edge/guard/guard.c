/* SPDX-License-Identifier: Apache-2.0
 *
 * guard: runs the rules in order until one rejects the request or waits.
 */
#include "edge/guard/guard.h"

#include <stdlib.h>
#include <string.h>

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/log/log.h"

enum { MAX_RULES = 256 };

struct guard {
	const struct guard_conf *conf; /* borrowed */
	struct guard_rule *rules[MAX_RULES];
	size_t n_rules;
	struct guard_mark *marks; /* owned */
	struct guard_warnings warnings;
};

struct guard_link {
	struct guard_rule *rule;
	uint32_t guard; /* the guard's index in the chain */
};

struct guard_chain {
	size_t n;
	struct guard_link links[];
};

/* ---- building a guard ---- */

/* clang-format off */
enum guard_metric {
#define X(ID, kind, name, help) GUARD_METRIC_##ID,
#include "edge/guard/guard_metrics.def"
#undef X
	GUARD_METRIC_N
};

static const struct metric_def metric_defs[] = {
#define X(ID, kind, name, help) { name, METRIC_##kind, help },
#include "edge/guard/guard_metrics.def"
#undef X
};

static int (*const makers[])(struct guard_make *make) = {
#define X(kind) kind##_rules_make,
#include "edge/guard/guard_kinds.def"
#undef X
};
/* clang-format on */

int guard_new(const struct guard_conf *conf, const struct guard *before,
	      const struct country_map *countries, struct guard **ret_guard, const void **ret_place,
	      char *reterr)
{
	struct guard_make make = { .conf = conf, .before = before, .countries = countries };
	int r = 0;

	make.guard = calloc(1, sizeof(*make.guard));
	if (!make.guard)
		return err_new(-ENOMEM);
	make.guard->conf = conf;
	make.warnings = &make.guard->warnings;
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(makers); i++)
		r = makers[i](&make);
	if (r < 0) {
		*ret_place = make.place ? make.place : conf;
		memcpy(reterr, make.text, sizeof(make.text));
		guard_free(make.guard);
		return err_pass(r);
	}
	*ret_guard = make.guard;
	return 0;
}

void guard_free(struct guard *guard)
{
	struct guard_mark *mark;

	if (!guard)
		return;
	for (size_t i = 0; i < guard->n_rules; i++)
		guard->rules[i]->kind->free(guard->rules[i]);
	while ((mark = guard->marks)) {
		guard->marks = mark->next;
		metric_block_free(mark->metrics);
		free(mark->name);
		free(mark);
	}
	free(guard);
}

const struct guard_warnings *guard_warnings(const struct guard *guard)
{
	return &guard->warnings;
}

int guard_add(struct guard_make *make, struct guard_rule *rule)
{
	struct guard *guard = make->guard;

	if (guard->n_rules == MAX_RULES) {
		snprintf(make->text, sizeof(make->text),
			 "the guard has more than %d rules, which is the limit: split it into "
			 "several guards",
			 MAX_RULES);
		rule->kind->free(rule);
		return err_new(-E2BIG);
	}
	guard->rules[guard->n_rules++] = rule;
	return 0;
}

int guard_metrics_new(const struct guard_make *make, const char *name,
		      const struct metric_def *defs, size_t n_defs, struct metric_block **ret_block)
{
	struct buf labels;

	buf_init(&labels, 4096);
	metric_label(&labels, "guard", make->conf->name);
	metric_label(&labels, "rule", name);
	const char *text = buf_text(&labels);
	int r = text ? metric_block_new(defs, n_defs, text, ret_block) : err_new(-ENOMEM);
	buf_fini(&labels);
	return err_pass(r);
}

const struct guard_mark *guard_mark(struct guard_make *make, const char *name, bool dry_run)
{
	struct guard_mark *mark = calloc(1, sizeof(*mark));
	char *text = NULL;

	if (!mark || asprintf(&text, "%s/%s", make->conf->name, name) < 0) {
		free(mark);
		return NULL;
	}
	*mark = (struct guard_mark){ .name = text, .dry_run = dry_run, .next = make->guard->marks };
	make->guard->marks = mark;
	int r = guard_metrics_new(make, name, metric_defs, GUARD_METRIC_N, &mark->metrics);
	return r < 0 ? NULL : mark;
}

struct guard_rule *guard_before(const struct guard_make *make, const struct guard_kind *kind,
				size_t i)
{
	for (size_t at = 0; make->before && at < make->before->n_rules; at++) {
		struct guard_rule *rule = make->before->rules[at];
		if (rule->kind == kind && i-- == 0)
			return rule;
	}
	return NULL;
}

void guard_share(struct guard *guard, uint32_t share)
{
	for (size_t i = 0; i < guard->n_rules; i++) {
		struct guard_rule *rule = guard->rules[i];
		if (rule->kind->share)
			rule->kind->share(rule, share);
	}
}

bool guard_tend(struct guard *guard, struct kept_care *care)
{
	bool soon = false;

	for (size_t i = 0; i < guard->n_rules; i++) {
		struct guard_rule *rule = guard->rules[i];
		if (rule->kind->tend)
			soon |= rule->kind->tend(rule, care);
	}
	return soon;
}

/* ---- a chain -----------------------------------------------------------------------------------
 */

static const struct guard *guard_find(const struct guard_set *set, const char *name)
{
	for (size_t i = 0; i < set->n; i++) {
		if (strcmp(set->at[i]->conf->name, name) == 0)
			return set->at[i];
	}
	return NULL;
}

/* True if a later guard overrides the rule. A guard that is listed twice, such as by a service and
 * its route, runs once, or it would count each request twice. guards[0] is the rule's own. */
static bool is_replaced(const struct guard_rule *rule, const struct guard *const *guards, size_t n)
{
	for (size_t i = 1; i < n; i++) {
		if (guards[i] == guards[0])
			return true;
		for (size_t at = 0; rule->kind->last_counts && at < guards[i]->n_rules; at++) {
			if (guards[i]->rules[at]->kind == rule->kind)
				return true;
		}
	}
	return false;
}

/* Appends the rules of one stage, in the order of the guards. */
static void chain_stage(struct guard_chain *chain, const struct guard *const *guards, size_t n,
			enum guard_stage stage)
{
	for (size_t i = 0; i < n; i++) {
		for (size_t at = 0; at < guards[i]->n_rules; at++) {
			struct guard_rule *rule = guards[i]->rules[at];
			if (rule->stage == stage && !is_replaced(rule, guards + i, n - i))
				chain->links[chain->n++] = (struct guard_link){ rule, (uint32_t)i };
		}
	}
}

/* Limits by `$user` or a claim run before `ask`, so that they protect its service too. If only
 * `ask` identifies the client, they must run after it. */
static void chain_fill(struct guard_chain *chain, const struct guard *const *guards, size_t n)
{
	bool is_identified = false;

	for (size_t i = 0; i < n; i++)
		is_identified |= guards[i]->conf->basic.set || guards[i]->conf->jwt.set;
	for (int stage = GUARD_STAGE_ACCESS; stage <= GUARD_STAGE_INSPECT; stage++) {
		if (stage != GUARD_STAGE_QUOTA || is_identified)
			chain_stage(chain, guards, n, (enum guard_stage)stage);
		if (stage == GUARD_STAGE_ASK && !is_identified)
			chain_stage(chain, guards, n, GUARD_STAGE_QUOTA);
	}
}

int guard_chain_new(const struct guard_set *set, const char *const *service_names,
		    size_t n_service_names, const char *const *route_names, size_t n_route_names,
		    struct guard_chain **ret_chain)
{
	const struct guard *guards[GUARD_MAX_CHAIN];
	size_t n = n_service_names + n_route_names, n_rules = 0;

	*ret_chain = NULL;
	if (n > GUARD_MAX_CHAIN)
		return err_new(-EINVAL);
	for (size_t i = 0; i < n; i++) {
		guards[i] = guard_find(set, i < n_service_names ? service_names[i]
								: route_names[i - n_service_names]);
		if (!guards[i])
			return err_new(-EINVAL);
		n_rules += guards[i]->n_rules;
	}
	if (n_rules == 0)
		return 0;
	struct guard_chain *chain = calloc(1, sizeof(*chain) + n_rules * sizeof(struct guard_link));
	if (!chain)
		return err_new(-ENOMEM);
	chain_fill(chain, guards, n);
	*ret_chain = chain;
	return 0;
}

int guard_door_new(const struct guard_set *set, const char *const *names, size_t n,
		   struct guard_chain **ret_chain, char *reterr)
{
	struct guard_chain *chain;
	int r = guard_chain_new(set, names, n, NULL, 0, &chain);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; chain && i < chain->n; i++) {
		const struct guard_link *link = &chain->links[i];
		const struct guard_kind *kind = link->rule->kind;
		if (kind->fits_door && kind->fits_door(link->rule))
			continue;
		snprintf(reterr, 160,
			 "the guard \"%.60s\" has \"%s\" rules that need an HTTP request; move it "
			 "from the listener to a service",
			 names[link->guard], kind->word);
		guard_chain_free(chain);
		return err_new(-EINVAL);
	}
	*ret_chain = chain;
	return 0;
}

void guard_chain_free(struct guard_chain *chain)
{
	free(chain);
}

/* ---- a request ---------------------------------------------------------------------------------
 */

/* Returns true if the next rule should run. */
static bool rule_passed(struct guard_visit *visit, enum guard_outcome outcome)
{
	if (outcome == GUARD_EXEMPT)
		visit->exempt |= UINT64_C(1) << visit->chain->links[visit->next].guard;
	else if (outcome != GUARD_PASSED)
		return false;
	visit->next++;
	return true;
}

enum guard_outcome guard_admit(struct guard_visit *visit)
{
	const struct guard_chain *chain = visit->chain;

	while (visit->next < chain->n) {
		const struct guard_link *link = &chain->links[visit->next];
		if (visit->exempt >> link->guard & 1) {
			visit->next++;
			continue;
		}
		enum guard_outcome outcome = link->rule->kind->admit(link->rule, visit);
		visit->waits = outcome == GUARD_WAITS;
		if (!rule_passed(visit, outcome))
			return outcome;
	}
	return GUARD_PASSED;
}

bool guard_lets_in(const struct guard_chain *door, const struct addr *client)
{
	struct facts facts = { .client = client };
	struct guard_visit visit = { .chain = door, .facts = &facts };
	bool refused = door && guard_admit(&visit) == GUARD_REFUSED;

	/* There is no request, so the access log has no entry. */
	if (visit.noted)
		LOG_DEBUG("guard.connection", kv_client("client", client),
			  kv_str("rule", visit.noted->name), kv_bool("refused", refused));
	return !refused;
}

uint64_t guard_client(const struct guard_visit *visit)
{
	const struct addr *client = visit->facts->client;
	struct span address = SPAN_NONE;

	if (client->any.sa_family == AF_INET)
		address = span_of(&client->v4.sin_addr, sizeof(client->v4.sin_addr));
	else if (client->any.sa_family == AF_INET6)
		address = span_of(&client->v6.sin6_addr, sizeof(client->v6.sin6_addr) / 2);
	return hash_keyed(address);
}

void guard_resume(struct guard_visit *visit, enum guard_outcome outcome)
{
	MUST(visit->waits && outcome != GUARD_WAITS);
	visit->waits = false;
	if (rule_passed(visit, outcome))
		outcome = guard_admit(visit);
	if (outcome != GUARD_WAITS)
		visit->decided(visit, outcome);
}

void guard_cancel(struct guard_visit *visit)
{
	if (!visit->waits)
		return;
	struct guard_rule *rule = visit->chain->links[visit->next].rule;
	visit->waits = false;
	rule->kind->cancel(rule, visit);
}

void guard_leave(struct guard_visit *visit)
{
	struct guard_stay *stay;

	guard_cancel(visit);
	while ((stay = visit->stays)) {
		visit->stays = stay->next;
		stay->end(stay);
	}
}

enum guard_outcome guard_refuse(struct guard_visit *visit, const struct guard_mark *mark,
				enum close_reason reason)
{
	visit->noted = mark;
	metric_add_shared(mark->metrics, mark->dry_run ? GUARD_METRIC_SPARED : GUARD_METRIC_REFUSED,
			  1);
	if (mark->dry_run)
		return GUARD_PASSED;
	visit->refusal = (struct guard_refusal){ .mark = mark, .reason = reason };
	return GUARD_REFUSED;
}

static int say(struct guard_visit *visit, struct span name, struct span value, bool beside)
{
	struct guard_field *field = ARENA_NEW(visit->arena, struct guard_field);

	if (!field)
		return err_new(-ENOBUFS);
	*field = (struct guard_field){ visit->fields, name, value, beside };
	visit->fields = field;
	return 0;
}

int guard_say(struct guard_visit *visit, struct span name, struct span value)
{
	return err_pass(say(visit, name, value, false));
}

int guard_say_also(struct guard_visit *visit, struct span name, struct span value)
{
	return err_pass(say(visit, name, value, true));
}

void guard_slow(struct guard_visit *visit, struct guard_pace *pace)
{
	pace->next = visit->paces;
	visit->paces = pace;
}

void guard_stay(struct guard_visit *visit, struct guard_stay *stay)
{
	stay->next = visit->stays;
	visit->stays = stay;
}
