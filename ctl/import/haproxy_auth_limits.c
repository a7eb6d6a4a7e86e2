/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_auth_limits: a rule whose condition tests a password or a counter becomes a guard, and
 * the requests that pass it go on to the next rule.
 */
#include <crypt.h>

#include "ctl/import/haproxy.h"

enum { STEPS_PER_HASH = 1000 };

void hap_add_guard(struct hap_flow *flow, const char *name, json_t *guard)
{
	struct import *import = flow->hap->import;
	json_t *item = import_config_node(import, flow->at);

	flow->line->is_taken = true;
	(void)json_object_update_new(item, guard);
	tree_append_text(flow->route, "guards",
			 import_config_add_named(import, "guards", name, item));
}

/* ---- passwords ---- */

/* The edge accepts no plain text. NULL: the user has no password. */
static const char *password_hash(struct haproxy *hap, const struct hap_line *user)
{
	const char *plain = hap_word_after(user->at.args + 1, "insecure-password");
	const char *key = import_printf(hap->import, "user at line %u", user->at.line);
	char salt[CRYPT_GENSALT_OUTPUT_SIZE];

	if (!plain)
		return hap_word_after(user->at.args + 1, "password");
	if (!json_object_get(hap->memo, key) && import_step(hap->import, STEPS_PER_HASH) &&
	    crypt_gensalt_rn("$6$", 0, NULL, 0, salt, sizeof(salt))) {
		CLEANUP(free_drop) struct crypt_data *data = calloc(1, sizeof(*data));
		tree_set_text(hap->memo, key,
			      data ? crypt_rn(plain, salt, data, sizeof(*data)) : NULL);
	}
	return json_string_value(json_object_get(hap->memo, key));
}

/* The test's patterns are groups. */
static bool user_is_admitted(struct import *import, const struct hap_section *userlist,
			     const struct hap_line *user, const struct hap_test *test)
{
	for (size_t i = 0; i < test->n_patterns; i++) {
		if (span_list_has(span_str(hap_word_after(user->at.args + 1, "groups")),
				  span_str(test->patterns[i])))
			return true;
		HAP_EACH (group, userlist, "group") {
			if (import_step(import, 1) &&
			    hap_is(group->at.args[0], test->patterns[i]) &&
			    span_list_has(span_str(hap_word_after(group->at.args + 1, "users")),
					  span_str(user->at.args[0])))
				return true;
		}
	}
	return !test->n_patterns;
}

static bool require_password(struct hap_flow *flow, const char *const *args,
			     const struct hap_test *test)
{
	struct import *import = flow->hap->import;
	const struct hap_section *userlist =
		hap_section_find(flow->hap, "userlist", test->sample.name);
	const char *realm = hap_word_after(args, "realm");
	CLEANUP(json_drop)
	json_t *guard = TREE_OF("basic.realm", realm ? realm : flow->owner->name);

	if (json_object_get(flow->values, hap_header_key(flow, "Authorization")))
		return hap_error(flow, NULL,
				 "an earlier rule changes Authorization; move it after this one");
	HAP_EACH (user, userlist, "user") {
		if (!import_step(import, 1) || !user->at.n_args ||
		    !user_is_admitted(import, userlist, user, test))
			continue;
		const char *hash = password_hash(flow->hap, user);
		if (!hash || hash[0] != '$' || hap_after(hash, "$1$")) {
			import_report(
				import, &user->at, FINDING_ERROR,
				"the edge refuses DES and MD5 hashes and empty passwords; create "
				"a hash with `openssl passwd -6`");
			continue;
		}
		tree_append_text(guard, "basic.accounts",
				 import_printf(import, "%s:%s", user->at.args[0], hash));
	}
	if (!tree_get(guard, "basic.accounts") || userlist->is_closed)
		return hap_error(flow, NULL,
				 "the userlist is missing or unreadable, or admits no user; "
				 "add a `user` to it");
	hap_add_guard(flow, userlist->name, json_incref(guard));
	(void)json_object_set_new(flow->values, import_printf(import, "auth %s", userlist->name),
				  json_true());
	return true;
}

/* ---- counters ---- */

/* The period in `store http_req_rate(10s)`, or 0. */
static uint64_t rate_period_ms(struct haproxy *hap, const char *table)
{
	static const char counter[] = "http_req_rate(";
	const struct hap_line *line =
		hap_setting(hap_section_find(hap, "frontend backend listen", table), "stick-table");

	for (size_t i = 0; line && i < line->at.n_args; i++) {
		const char *period = strstr(line->at.args[i], counter);
		if (!period)
			continue;
		period += strlen(counter);
		return hap_time_ms(hap, &line->at,
				   import_copy(hap->import, span_of(period, strcspn(period, ")"))));
	}
	return 0;
}

static const char *rate_text(struct import *import, uint64_t n, uint64_t period_ms)
{
	if (n * 1000 % period_ms && n * 60000 % period_ms == 0)
		return import_printf(import, "%u/m", (unsigned)(n * 60000 / period_ms));
	return import_printf(import, n * 1000 % period_ms ? "%.4f/s" : "%.0f/s",
			     (double)n * 1000 / (double)period_ms);
}

static bool guard_by_counter(struct hap_flow *flow, const struct hap_rule *rule,
			     const struct hap_literal *literal)
{
	struct import *import = flow->hap->import;
	const struct hap_test *test = literal->test;
	const char *comparison = test->n_patterns == 2 ? test->patterns[0] : "";
	bool is_rate = hap_is(test->sample.name, "http_req_rate");
	uint64_t n, period_ms = is_rate ? rate_period_ms(flow->hap, test->sample.table) : 1;

	if (!test->sample.text[0] && !literal->is_negated)
		return true;
	if (flow->is_tcp || flow->is_response || !period_ms || !test->sample.text[0] ||
	    !word_list_has("deny tarpit reject silent-drop return", rule->action) ||
	    !word_list_has(literal->is_negated ? "le lt" : "gt ge", comparison) ||
	    !span_to_u64(span_str(test->patterns[1]), UINT32_MAX, &n) ||
	    n <= word_list_has("ge lt", comparison))
		return hap_error(flow, NULL,
				 "only a rule that refuses HTTP requests above a counter of a "
				 "`stick-table` is translated; use `guards[].limits`, or "
				 "`limits.client_connections` for TCP");
	n -= word_list_has("ge lt", comparison);
	const char *status = hap_deny_status(rule);
	json_t *guard = json_object();
	json_t *limit = tree_append(guard, "limits",
				    TREE_OF("name", test->sample.name, "key", test->sample.text));
	tree_set_text(limit, "rate", is_rate ? rate_text(import, n, period_ms) : NULL);
	tree_set_text(limit, is_rate ? "burst" : "concurrent",
		      import_printf(import, "%u", (unsigned)n - is_rate));
	tree_set_text(limit, "status", hap_is(status, "429") ? NULL : status);
	tree_set_text(limit, "ratelimit_headers", "never");
	hap_add_guard(flow, test->sample.table, guard);
	import_report(
		import, flow->at, FINDING_WARNING, "%s; excess requests get %s at once",
		is_rate ? "the limit is a token bucket, so a client that stays above the rate is "
			  "still served at that rate, whereas HAProxy blocks it entirely"
			: "the limit counts requests in flight, not connections",
		status);
	return true;
}

bool hap_guard_rule(struct hap_flow *flow, const struct hap_rule *rule,
		    const struct hap_literal *literal)
{
	if (literal->test->sample.subject == HAP_UNREADABLE)
		return false;
	for (const struct hap_literal *one = literal->next; one; one = one->next) {
		if (one->test->sample.subject == HAP_UNREADABLE)
			return false;
	}
	if (literal->test->sample.subject < HAP_AUTH) {
		hap_error(flow, NULL,
			  "only one test of the response, for a header, is "
			  "translated; use `maps` or `error_pages[].intercept`");
		return strstr(rule->action, "-header") != NULL;
	}
	if (literal->next)
		return hap_error(flow, NULL,
				 "a guard tests one userlist or counter; split the rule");
	if (literal->test->sample.subject == HAP_COUNTER)
		return guard_by_counter(flow, rule, literal);
	if (hap_is(rule->action, "auth") && literal->is_negated)
		return require_password(flow, rule->args, literal->test);
	return hap_error(flow, NULL,
			 "a password can only be required; write `http-request auth unless "
			 "{ http_auth(USERLIST) }` before this rule");
}

/* ---- the client's address ---- */

/* The NAME in hdr(NAME), hdr_ip(NAME) or hdr_ip(NAME,-1), or NULL. */
static const char *source_header(struct import *import, const char *expression)
{
	const char *open = expression ? strchr(expression, '(') : NULL;
	size_t len = open ? strcspn(open + 1, ",)") : 0;

	if (!open || !word_list_has(") ,-1)", open + 1 + len) ||
	    !word_list_has("hdr hdr_ip req.hdr req.hdr_ip",
			   import_copy(import, span_of(expression, (size_t)(open - expression)))))
		return NULL;
	return import_copy(import, span_of(open + 1, len));
}

void hap_trust_proxies(struct hap_flow *flow, const char *expression,
		       const struct hap_term *condition, bool is_late)
{
	struct haproxy *hap = flow->hap;
	json_t *config = hap->import->config;
	const char *header = source_header(hap->import, expression);
	const struct hap_literal *proxies =
		condition && !condition->next ? condition->literals : NULL;

	if (hap->set_src == flow->at)
		return;
	if (is_late || hap->set_src || !header || flow->is_tcp || flow->backend || !proxies ||
	    proxies->next || proxies->is_negated || proxies->test->sample.subject != HAP_CLIENT) {
		hap_error(flow, NULL,
			  "only one `set-src hdr(NAME) if { src PROXIES }` before any other use of "
			  "`src` is translated; list the proxies in `forwarded.trusted`");
		flow->refused_at = flow->at;
		return;
	}
	hap->set_src = flow->at;
	hap->set_src_frontend = flow->frontend;
	for (size_t i = 0; i < proxies->test->n_patterns; i++)
		tree_append_text(config, "forwarded.trusted", proxies->test->patterns[i]);
	if (strcasecmp(header, "X-Forwarded-For") == 0)
		tree_set_text(config, "forwarded.client_from", "x_forwarded_for");
	else
		tree_set_text(config, "forwarded.client_header", header);
	hap_warn(flow, "these proxies are trusted on all listeners and skipped in X-Forwarded-For, "
		       "and their X-Forwarded-Proto decides `ssl_fc`");
}
