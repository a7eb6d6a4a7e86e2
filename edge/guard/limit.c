/* SPDX-License-Identifier: Apache-2.0
 *
 * limit: `guards[].limits[]`: request rate, concurrency and bandwidth limits, and the RateLimit
 * headers. After a reload, a limit keeps the counters of the previous one with its name.
 */
#include "edge/guard/limit.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/log/variables.h"

int limit_rules_make(struct guard_make *make);

/* clang-format off */
static const struct metric_def metric_defs[] = {
#define X(ID, kind, name, help) { name, METRIC_##kind, help },
#include "edge/guard/limit_metrics.def"
#undef X
};
/* clang-format on */

/* ---- configuration ---- */

void limit_free(struct guard_rule *rule)
{
	struct limit *limit = CONTAINER_OF(rule, struct limit, rule);

	var_free(limit->key);
	limit_table_unref(limit->table);
	metric_block_free(limit->metrics);
	free(limit->policy);
	free(limit);
}

void limit_share(struct guard_rule *rule, uint32_t share)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);

	if (limit->table)
		limit_table_set_share(limit->table, limit->conf->scope == LIMIT_SCOPE_REGION
							    ? share
							    : LIMIT_WHOLE_SHARE);
}

static const struct guard_kind *kind_of(const struct limit_conf *conf)
{
	if (conf->concurrent)
		return &limit_concurrent_kind;
	return conf->bandwidth_bytes ? &limit_bandwidth_kind : &limit_requests_kind;
}

/* A key that uses the user or a claim is only known after authentication. */
static enum guard_stage stage_of(const struct var_template *key)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; key && (def = var_at(key, i, &rest)); i++) {
		if (strcmp(def->name, "user") == 0 || strcmp(def->name, "claim_*") == 0)
			return GUARD_STAGE_QUOTA;
	}
	return GUARD_STAGE_LIMIT;
}

/* Returns the table of the previous limit with this name, if max_keys is unchanged. */
static struct limit_table *table_before(const struct guard_make *make, const struct limit *limit)
{
	struct guard_rule *rule;

	for (size_t i = 0; (rule = guard_before(make, limit->rule.kind, i)); i++) {
		const struct limit *before = CONTAINER_OF(rule, struct limit, rule);
		if (before->table && before->conf->max_keys == limit->conf->max_keys &&
		    strcmp(before->conf->name, limit->conf->name) == 0)
			return before->table;
	}
	return NULL;
}

static int key_make(const struct guard_make *make, struct limit *limit)
{
	char reterr[sizeof(make->text)];

	if (!limit->conf->key)
		return 0;
	int r = var_compile(edge_vars, span_str(limit->conf->key), &limit->key, reterr);
	if (r < 0)
		return err_pass(r);
	struct limit_table *before = table_before(make, limit);
	if (before)
		limit->table = limit_table_ref(before);
	return before ? 0 : err_pass(limit_table_new(limit->conf->max_keys, &limit->table));
}

/* RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-11, 3. */
static int policy_make(struct limit *limit)
{
	const struct limit_conf *conf = limit->conf;
	int64_t n = (int64_t)limit->rate.burst + 1;
	int r = conf->concurrent
			? asprintf(&limit->policy, "\"%s\";q=%u;qu=\"concurrent-requests\"",
				   conf->name, conf->concurrent)
			: asprintf(&limit->policy, "\"%s\";q=%lld;w=%lld", conf->name, (long long)n,
				   (long long)limit_seconds(n * limit->rate.interval_ns));

	if (r < 0)
		limit->policy = NULL;
	return r < 0 ? err_new(-ENOMEM) : 0;
}

static int limit_make(struct guard_make *make, const struct limit_conf *conf)
{
	struct limit *limit = calloc(1, sizeof(*limit));

	if (!limit)
		return err_new(-ENOMEM);
	limit->rule.kind = kind_of(conf);
	limit->conf = conf;
	if (conf->rate_per_s > 0)
		limit->rate = (struct limit_rate){ (int64_t)llround((double)(MS_PER_S * NS_PER_MS) /
								    conf->rate_per_s),
						   conf->burst };
	limit->mark = guard_mark(make, conf->name, conf->dry_run);
	int r = limit->mark ? key_make(make, limit) : err_new(-ENOMEM);
	if (r == 0)
		r = policy_make(limit);
	if (r == 0)
		r = guard_metrics_new(make, conf->name, metric_defs, LIMIT_METRIC_N,
				      &limit->metrics);
	limit->rule.stage = stage_of(limit->key);
	if (r < 0) {
		limit_free(&limit->rule);
		return err_pass(r);
	}
	return err_pass(guard_add(make, &limit->rule));
}

int limit_rules_make(struct guard_make *make)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < make->conf->n_limits; i++)
		r = limit_make(make, &make->conf->limits[i]);
	return err_pass(r);
}

/* ---- shared by all kinds ---- */

bool limit_key(const struct limit *limit, const struct guard_visit *visit, struct span *ret_key)
{
	*ret_key = var_expand(limit->key, visit->facts, visit->arena);
	return ret_key->at != NULL;
}

enum limit_find limit_enter(const struct limit *limit, struct span key, int64_t idle, bool forgets,
			    struct limit_place *ret_place)
{
	enum limit_find found = limit_table_enter(limit->table, key, idle, forgets, ret_place);

	if (found != LIMIT_FOUND) {
		metric_add_shared(
			limit->metrics,
			found == LIMIT_FULL ? LIMIT_METRIC_UNCOUNTED : LIMIT_METRIC_FORGOTTEN, 1);
		LOG_WARN("guard.limit_full", kv_str("limit", limit->mark->name),
			 kv_uint("max_keys", limit->conf->max_keys));
	}
	return found;
}

int64_t limit_seconds(int64_t ns)
{
	const int64_t second_ns = MS_PER_S * NS_PER_MS;

	return MAX((ns + second_ns - 1) / second_ns, 1);
}

void limit_announce(const struct limit *limit, struct guard_visit *visit, const char *left)
{
	const char *text =
		left ? arena_printf(visit->arena, "\"%s\";%s", limit->conf->name, left) : NULL;

	if (text && guard_say_also(visit, SPAN_LIT("RateLimit"), span_str(text)) == 0)
		(void)guard_say_also(visit, SPAN_LIT("RateLimit-Policy"), span_str(limit->policy));
}

enum guard_outcome limit_refuse(const struct limit *limit, struct guard_visit *visit,
				enum close_reason reason, int64_t retry_after_s)
{
	enum guard_outcome outcome = guard_refuse(visit, limit->mark, reason);
	const char *text;

	if (outcome != GUARD_REFUSED)
		return outcome;
	visit->refusal.status = limit->conf->status;
	text = arena_printf(visit->arena, "%lld", (long long)retry_after_s);
	if (text)
		(void)guard_say(visit, SPAN_LIT("Retry-After"), span_str(text));
	return outcome;
}

enum guard_outcome limit_give_up(const struct limit *limit, struct guard_visit *visit)
{
	return guard_refuse(visit, limit->mark, REASON_MEMORY);
}
