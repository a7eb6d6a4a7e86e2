/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_chain: runs the rules in order until one rejects the request or waits.
 */
#include "edge/guard/guard_chain.h"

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
	struct guard_label *labels; /* owned */
	struct guard_warnings warnings;
};

struct guard_chain {
	size_t n;
	bool authenticates;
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

static int (*const builders[])(struct guard_builder *builder) = {
#define X(kind) kind##_rules_make,
#include "edge/guard/guard_kinds.def"
#undef X
};
/* clang-format on */

int guard_new(const struct guard_conf *conf, const struct guard *before,
	      const struct country_map *countries, struct guard **ret_guard, const void **ret_place,
	      char *reterr)
{
	struct guard_builder builder = { .conf = conf, .previous = before, .countries = countries };
	int r = 0;

	builder.guard = calloc(1, sizeof(*builder.guard));
	if (!builder.guard)
		return err_new(-ENOMEM);
	builder.guard->conf = conf;
	builder.warnings = &builder.guard->warnings;
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(builders); i++)
		r = builders[i](&builder);
	if (r < 0) {
		*ret_place = builder.place ? builder.place : conf;
		memcpy(reterr, builder.error, sizeof(builder.error));
		guard_free(builder.guard);
		return err_pass(r);
	}
	*ret_guard = builder.guard;
	return 0;
}

void guard_free(struct guard *guard)
{
	struct guard_label *label;

	if (!guard)
		return;
	for (size_t i = 0; i < guard->n_rules; i++)
		guard->rules[i]->kind->free(guard->rules[i]);
	while ((label = guard->labels)) {
		guard->labels = label->next;
		metric_block_free(label->metrics);
		free(label->name);
		free(label);
	}
	free(guard);
}

const struct guard_warnings *guard_warnings(const struct guard *guard)
{
	return &guard->warnings;
}

int guard_add(struct guard_builder *builder, struct guard_rule *rule)
{
	struct guard *guard = builder->guard;

	if (guard->n_rules == MAX_RULES) {
		snprintf(builder->error, sizeof(builder->error),
			 "the guard has more than %d rules, which is the limit: split it into "
			 "several guards",
			 MAX_RULES);
		rule->kind->free(rule);
		return err_new(-E2BIG);
	}
	guard->rules[guard->n_rules++] = rule;
	return 0;
}

int guard_metrics_new(const struct guard_builder *builder, const char *name,
		      const struct metric_def *defs, size_t n_defs, struct metric_block **ret_block)
{
	struct buf labels;

	buf_init(&labels, 4096);
	metric_label(&labels, "guard", builder->conf->name);
	metric_label(&labels, "rule", name);
	const char *text = buf_text(&labels);
	int r = text ? metric_block_new(defs, n_defs, text, ret_block) : err_new(-ENOMEM);
	buf_fini(&labels);
	return err_pass(r);
}

const struct guard_label *guard_label_new(struct guard_builder *builder, const char *name,
					  bool dry_run)
{
	struct guard_label *label = calloc(1, sizeof(*label));
	char *text = NULL;

	if (!label || asprintf(&text, "%s/%s", builder->conf->name, name) < 0) {
		free(label);
		return NULL;
	}
	*label = (struct guard_label){ .name = text,
				       .dry_run = dry_run,
				       .next = builder->guard->labels };
	builder->guard->labels = label;
	int r = guard_metrics_new(builder, name, metric_defs, GUARD_METRIC_N, &label->metrics);
	return r < 0 ? NULL : label;
}

struct guard_rule *guard_previous_rule(const struct guard_builder *builder,
				       const struct guard_kind *kind, size_t i)
{
	for (size_t at = 0; builder->previous && at < builder->previous->n_rules; at++) {
		struct guard_rule *rule = builder->previous->rules[at];
		if (rule->kind == kind && i-- == 0)
			return rule;
	}
	return NULL;
}

void guard_set_share(struct guard *guard, uint32_t share)
{
	for (size_t i = 0; i < guard->n_rules; i++) {
		struct guard_rule *rule = guard->rules[i];
		if (rule->kind->set_share)
			rule->kind->set_share(rule, share);
	}
}

struct guard_rule *guard_rule_at(const struct guard *guard, size_t i)
{
	return i < guard->n_rules ? guard->rules[i] : NULL;
}

bool guard_update(struct guard *guard, struct cred_updater *updater)
{
	bool is_pending = false;

	for (size_t i = 0; i < guard->n_rules; i++) {
		struct guard_rule *rule = guard->rules[i];
		if (rule->kind->update)
			is_pending |= rule->kind->update(rule, updater);
	}
	return is_pending;
}

/* ---- a chain ---- */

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
static bool rule_is_overridden(const struct guard_rule *rule, const struct guard *const *guards,
			       size_t n)
{
	for (size_t i = 1; i < n; i++) {
		if (guards[i] == guards[0])
			return true;
		for (size_t at = 0; rule->kind->last_wins && at < guards[i]->n_rules; at++) {
			if (guards[i]->rules[at]->kind == rule->kind)
				return true;
		}
	}
	return false;
}

/* Appends the rules of one stage, in the order of the guards. */
static void guard_chain_add_stage(struct guard_chain *chain, const struct guard *const *guards,
				  size_t n, enum guard_stage stage)
{
	for (size_t i = 0; i < n; i++) {
		for (size_t at = 0; at < guards[i]->n_rules; at++) {
			struct guard_rule *rule = guards[i]->rules[at];
			if (rule->stage == stage && !rule_is_overridden(rule, guards + i, n - i))
				chain->links[chain->n++] =
					(struct guard_link){ rule, (uint32_t)i, guards[i]->conf };
		}
	}
}

/* Limits by `$user` or a claim run before `ask`, so that they protect its service too. If only
 * `ask` identifies the client, they must run after it. */
static void guard_chain_fill(struct guard_chain *chain, const struct guard *const *guards, size_t n)
{
	bool is_identified = false;

	for (size_t i = 0; i < n; i++)
		is_identified |= guards[i]->conf->basic.set || guards[i]->conf->jwt.set;
	for (int stage = GUARD_STAGE_ACCESS; stage <= GUARD_STAGE_INSPECT; stage++) {
		if (stage != GUARD_STAGE_QUOTA || is_identified)
			guard_chain_add_stage(chain, guards, n, (enum guard_stage)stage);
		if (stage == GUARD_STAGE_FORWARD_AUTH && !is_identified)
			guard_chain_add_stage(chain, guards, n, GUARD_STAGE_QUOTA);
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
	guard_chain_fill(chain, guards, n);
	for (size_t i = 0; i < chain->n; i++)
		chain->authenticates |= chain->links[i].rule->stage == GUARD_STAGE_IDENTITY;
	*ret_chain = chain;
	return 0;
}

int guard_listener_chain_new(const struct guard_set *set, const char *const *names, size_t n,
			     struct guard_chain **ret_chain, char *reterr)
{
	struct guard_chain *chain;
	int r = guard_chain_new(set, names, n, NULL, 0, &chain);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; chain && i < chain->n; i++) {
		const struct guard_link *link = &chain->links[i];
		const struct guard_kind *kind = link->rule->kind;
		if (kind->runs_on_connect && kind->runs_on_connect(link->rule))
			continue;
		snprintf(reterr, 160,
			 "the guard \"%.60s\" has \"%s\" rules that need an HTTP request; move it "
			 "from the listener to a service",
			 names[link->guard], kind->name);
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

const struct guard_link *guard_chain_at(const struct guard_chain *chain, size_t i)
{
	return chain && i < chain->n ? &chain->links[i] : NULL;
}

bool guard_chain_authenticates(const struct guard_chain *chain)
{
	return chain->authenticates;
}

/* ---- a request ---- */

enum guard_outcome guard_preview(const struct guard_link *link, struct guard_request *req,
				 struct match_hook *hook)
{
	if (link->rule->stage != GUARD_STAGE_ACCESS)
		return GUARD_PASSED;
	req->preview = hook;
	enum guard_outcome outcome = link->rule->kind->admit(link->rule, req);
	req->preview = NULL;
	return outcome;
}

/* Returns true if the next rule should run. */
static bool rule_passed(struct guard_request *req, enum guard_outcome outcome)
{
	if (outcome == GUARD_EXEMPT)
		req->exempt |= UINT64_C(1) << req->chain->links[req->next].guard;
	else if (outcome != GUARD_PASSED)
		return false;
	req->next++;
	return true;
}

enum guard_outcome guard_admit(struct guard_request *req)
{
	const struct guard_chain *chain = req->chain;

	while (req->next < chain->n) {
		const struct guard_link *link = &chain->links[req->next];
		if ((req->exempt >> link->guard & 1) ||
		    (req->is_probe && link->rule->stage == GUARD_STAGE_LIMIT)) {
			req->next++;
			continue;
		}
		enum guard_outcome outcome = link->rule->kind->admit(link->rule, req);
		req->waits = outcome == GUARD_WAITS;
		if (!rule_passed(req, outcome))
			return outcome;
	}
	return GUARD_PASSED;
}

bool guard_admit_connection(const struct guard_chain *chain, const struct addr *client)
{
	struct request_info info = { .client = client };
	struct guard_request req = { .chain = chain, .info = &info };
	bool refused = chain && guard_admit(&req) == GUARD_REFUSED;

	/* There is no request, so the access log has no entry. */
	if (req.rejected_by)
		LOG_DEBUG("guard.connection", kv_client("client", client),
			  kv_str("rule", req.rejected_by->name), kv_bool("refused", refused));
	return !refused;
}

uint64_t guard_client_hash(const struct guard_request *req)
{
	const struct addr *client = req->info->client;
	struct span address = SPAN_NONE;

	if (client->any.sa_family == AF_INET)
		address = span_of(&client->v4.sin_addr, sizeof(client->v4.sin_addr));
	else if (client->any.sa_family == AF_INET6)
		address = span_of(&client->v6.sin6_addr, sizeof(client->v6.sin6_addr) / 2);
	return hash_keyed(address);
}

void guard_resume(struct guard_request *req, enum guard_outcome outcome)
{
	MUST(req->waits && outcome != GUARD_WAITS);
	req->waits = false;
	if (rule_passed(req, outcome))
		outcome = guard_admit(req);
	if (outcome != GUARD_WAITS)
		req->decided(req, outcome);
}

void guard_cancel(struct guard_request *req)
{
	if (!req->waits)
		return;
	struct guard_rule *rule = req->chain->links[req->next].rule;
	req->waits = false;
	rule->kind->cancel(rule, req);
}

void guard_finish(struct guard_request *req)
{
	struct guard_cleanup *cleanup;

	guard_cancel(req);
	while ((cleanup = req->cleanups)) {
		req->cleanups = cleanup->next;
		cleanup->end(cleanup);
	}
}

enum guard_outcome guard_refuse(struct guard_request *req, const struct guard_label *label,
				enum close_reason reason)
{
	req->rejected_by = label;
	metric_add_shared(label->metrics,
			  label->dry_run ? GUARD_METRIC_DRY_RUN : GUARD_METRIC_REFUSED,
			  !req->is_probe);
	if (label->dry_run)
		return GUARD_PASSED;
	req->refusal = (struct guard_refusal){ .label = label, .reason = reason };
	return GUARD_REFUSED;
}

static int push_response_header(struct guard_request *req, struct span name, struct span value,
				bool append)
{
	struct guard_header *header = ARENA_NEW(req->arena, struct guard_header);

	if (!header)
		return err_new(-ENOBUFS);
	*header = (struct guard_header){ req->headers, name, value, append };
	req->headers = header;
	return 0;
}

int guard_set_header(struct guard_request *req, struct span name, struct span value)
{
	return err_pass(push_response_header(req, name, value, false));
}

int guard_add_header(struct guard_request *req, struct span name, struct span value)
{
	return err_pass(push_response_header(req, name, value, true));
}

void guard_add_throttle(struct guard_request *req, struct guard_throttle *throttle)
{
	throttle->next = req->throttles;
	req->throttles = throttle;
}

void guard_add_cleanup(struct guard_request *req, struct guard_cleanup *cleanup)
{
	cleanup->next = req->cleanups;
	req->cleanups = cleanup;
}
