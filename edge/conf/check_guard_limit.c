/* SPDX-License-Identifier: Apache-2.0
 *
 * check_guard_limit: one thing is limited, and what belongs to another is not given.
 */
#include "edge/conf/check_priv.h"

/* A structured field says it between quotes. */
static bool is_plain(const char *name)
{
	for (; *name; name++) {
		if (*name < 0x20 || *name > 0x7e || *name == '"' || *name == '\\')
			return false;
	}
	return true;
}

static void key_check(struct conf *conf, const struct limit_conf *limit)
{
	bool has_key = limit->key && limit->key[0];

	if (!has_key && (limit->key || !limit->bandwidth_bytes))
		conf_fault(conf, &limit->key,
			   "expected a \"key\": \"$client_subscriber\" limits each client "
			   "separately, and a constant limits all clients together");
	template_check(conf, &limit->key);
}

static void rate_check(struct conf *conf, const struct limit_conf *limit)
{
	if (limit->rate_per_s > 0 && (limit->burst + 1.0) / limit->rate_per_s > LIMIT_MAX_WINDOW_S)
		conf_fault(conf, &limit->burst,
			   "at this `rate`, the burst takes more than %d days to refill: lower "
			   "`burst` or raise `rate`",
			   LIMIT_MAX_WINDOW_S / 86400);
	if (limit->rate_per_s == 0 && limit->burst)
		conf_fault(conf, &limit->burst, "\"burst\" requires \"rate\"");
	if (limit->rate_per_s == 0 && limit->delays)
		conf_fault(conf, &limit->delay_after, "\"delay_after\" requires \"rate\"");
	if (!limit->bandwidth_bytes && limit->after_bytes)
		conf_fault(conf, &limit->after_bytes, "\"after\" requires \"bandwidth\"");
}

static void ignored_check(struct conf *conf, const struct edge_conf *edge,
			  const struct limit_conf *limit)
{
	if (limit->bandwidth_bytes) {
		guard_ignored_warn(conf, &limit->status, "status", "`rate` or `concurrent`");
		guard_ignored_warn(conf, &limit->announce, "ratelimit_headers",
				   "`rate` or `concurrent`");
	}
	if (!limit->key)
		guard_ignored_warn(conf, &limit->max_keys, "max_keys", "a `key`");
	if (limit->rate_per_s > 0 && limit->delays && limit->delay_after >= limit->burst)
		conf_warn(conf, &limit->delay_after,
			  "no request is ever delayed, because `delay_after` (%u) is not below "
			  "`burst` "
			  "(%u); raise `burst`, or remove `delay_after`",
			  limit->delay_after, limit->burst);
	if (limit->scope == LIMIT_SCOPE_REGION && !edge->cluster.set)
		conf_warn(conf, &limit->scope,
			  "`scope: region` needs a `cluster` section; without one, each edge "
			  "allows the "
			  "whole limit");
	if (limit->key && !strchr(limit->key, '$') &&
	    (span_starts(span_str(limit->key), SPAN_LIT("client_")) ||
	     span_starts(span_str(limit->key), SPAN_LIT("header_"))))
		conf_warn(conf, &limit->key,
			  "\"%s\" is a constant, so all clients share one limit; for the variable, "
			  "write \"$%s\"",
			  limit->key, limit->key);
}

void guard_limit_check(struct conf *conf, const struct edge_conf *edge,
		       const struct limit_conf *limit)
{
	int n_limited =
		(limit->rate_per_s > 0) + (limit->concurrent > 0) + (limit->bandwidth_bytes > 0);

	if (n_limited != 1)
		conf_fault(conf, limit,
			   "expected exactly one of \"rate\", \"concurrent\" and \"bandwidth\"");
	if (limit->scope == LIMIT_SCOPE_REGION && !limit->key)
		conf_fault(conf, &limit->scope,
			   "`scope: region` requires a \"key\", because without one each response "
			   "is limited separately");
	if (limit->name && !is_plain(limit->name))
		conf_fault(conf, &limit->name, "expected printable ASCII without \" and \\");
	key_check(conf, limit);
	rate_check(conf, limit);
	ignored_check(conf, edge, limit);
}
