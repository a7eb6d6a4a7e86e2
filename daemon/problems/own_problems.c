/* SPDX-License-Identifier: Apache-2.0
 *
 * own_problems: also the source of the problems that any daemon can have. The last few lists are
 * kept, because a request names the digest that gossip has delivered, which may be seconds old.
 */
#include "daemon/problems/own_problems.h"

#include <sys/resource.h>

#include "cluster/rpc/signed_request_auth.h"
#include "core/admin/admin_tls.h"
#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "core/base/whole_second.h"
#include "core/conf/conf_tolerate.h"
#include "core/log/dependency.h"
#include "core/log/event_timeline.h"
#include "core/metrics/process_metrics.h"
#include "core/tls/skipped_certs.h"
#include "daemon/feature/feature_hooks.h"
#include "daemon/problems/expiry.h"
#include "daemon/problems/metric_rules.h"
#include "daemon/problems/problem_list.h"

enum {
	PERIOD_MS = 2000,
	MAX_PERIOD_MS = 10000,
	REST_PER_WORK = 500,
	N_KEPT = 8,
	MAX_FDS_PCT = 70,
	OPERATOR_IN_USE_S = 86400,
};

struct own_problems {
	const struct feature_env *env;
	struct problem_source source;
	struct metric_rules *rules;
	struct loop_timer timer;
	bool is_admin_tls_due;
	int64_t events_read_us;
	json_t *cert_failure; /* the fields of the event; NULL: the last load succeeded */
	struct kept_list {
		uint64_t digest;
		json_t *packed;
	} kept[N_KEPT];
	size_t n_changes;
};

static uint64_t latest_digest; /* one for the process, like the sources */

/* ---- the source ---- */

static void own_problems_report_config(const struct feature_env *env, struct problem_list *list)
{
	const struct conf *conf = reload_running_conf(env->reload);
	CLEANUP(json_drop) json_t *entries = skipped_certs_append(conf_tolerate_list(conf));

	if (reload_has_failed(env->reload))
		problem_add(list, PROBLEM_WARNING, "reload",
			    "The last reload of {member} failed, so it uses its previous "
			    "configuration: see meridianctl events{at}");
	/* Drift detection reports the restart of a member that rollouts manage. */
	if (reload_n_restart_keys(env->reload) && !conf_is_managed(conf))
		problem_add(list, PROBLEM_INFO, "restart_needed",
			    "{member} needs a restart or a binary upgrade to apply a changed key: "
			    "see meridianctl events{at}, and run meridianctl restart, or systemctl "
			    "reload on its host");
	JSON_EACH (entry, entries)
		problem_add(list, PROBLEM_WARNING, "invalid_entry",
			    "{member} runs with an invalid entry: %s",
			    json_string_value(entry) ?: "");
}

static void own_problems_report_cert_reload(struct own_problems *own, struct problem_list *list)
{
	CLEANUP(json_drop)
	json_t *events = timeline_to_json(own->events_read_us, TIMELINE_MAX_EVENTS);

	JSON_EACH (event, events) {
		bool has_failed = has_text(event, "event", "certificates.kept");

		own->events_read_us = number_at(event, "at_us");
		if (has_failed || has_text(event, "event", "certificates.loaded") ||
		    has_text(event, "event", "config.loaded"))
			json_decref(TAKE(own->cert_failure));
		if (has_failed)
			own->cert_failure = json_incref(json_object_get(event, "fields"));
	}
	if (own->cert_failure)
		problem_add(list, PROBLEM_WARNING, "reload",
			    "The last certificate reload of {member} failed, so it uses its "
			    "previous certificates: %s",
			    string_at(own->cert_failure,
				      json_object_get(own->cert_failure, "reason") ? "reason"
										   : "error"));
}

static void own_problems_report_operators(const struct feature_env *env, const struct view *view,
					  struct problem_list *list)
{
	const struct operator_use *uses = rpc_operator_auth(env->rpc)->uses;
	int64_t now_s = loop_wall_s(env->loop);

	for (const struct operator_use *use = uses; use < uses + OPERATOR_MAX_USES; use++) {
		const struct expiry expiry = {
			"operator_key", "create another with meridianctl cluster operator",
			use->renewed_s, use->cert.not_after_s,
			now_s,          .spares_clients = true
		};

		if (now_s - use->used_s < OPERATOR_IN_USE_S &&
		    !member_ids_contain(view->evicted, &use->cert.id))
			expiry_report(list, &expiry, "Operator key %s", use->cert.name);
	}
}

static void on_failing_dependency(const struct dependency *dependency, void *list)
{
	problem_add(list, dependency->is_minor ? PROBLEM_INFO : PROBLEM_WARNING, "dependency", "%s",
		    dependency->text);
}

static void own_problems_report(struct problem_list *list, void *arg)
{
	struct own_problems *own = arg;
	const struct feature_env *env = own->env;
	struct rlimit fds;

	own_problems_report_config(env, list);
	own_problems_report_cert_reload(own, list);
	dependency_each_failing(on_failing_dependency, list);
	if (*env->view)
		own_problems_report_operators(env, *env->view, list);
	own->is_admin_tls_due =
		expiry_report_tls(list, admin_tls_context(env->admin, own->is_admin_tls_due),
				  "admin.tls", loop_wall_s(env->loop));
	if (getrlimit(RLIMIT_NOFILE, &fds) == 0 &&
	    (rlim_t)process_metrics_count_fds() * 100 / MAX_FDS_PCT > fds.rlim_cur)
		problem_add(list, PROBLEM_WARNING, "descriptors",
			    "More than %d%% of the file descriptors are in use: raise LimitNOFILE",
			    MAX_FDS_PCT);
	metric_rules_report(own->rules, loop_now(env->loop), list);
	if (env->hooks->report_problems)
		env->hooks->report_problems(list, env->arg);
}

/* ---- publishing ---- */

uint64_t own_problems_digest(void)
{
	return latest_digest;
}

static void on_own_problems_timer(void *arg)
{
	struct own_problems *own = arg;
	int64_t began_ns = thread_cpu_ns();
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	problem_list_about(&list, own->env->node->name);
	problem_poll_sources(&list);
	CLEANUP(json_drop) json_t *packed = problem_list_pack(&list);
	uint64_t digest = problem_digest(packed);
	if (digest != latest_digest) {
		struct kept_list *oldest = &own->kept[own->n_changes++ % N_KEPT];

		json_decref(oldest->packed);
		*oldest = (struct kept_list){ digest, TAKE(packed) };
		latest_digest = digest;
	}
	int64_t rest_ms = MIN(REST_PER_WORK * (thread_cpu_ns() - began_ns) / NS_PER_MS,
			      (int64_t)MAX_PERIOD_MS);
	loop_timer_set(&own->timer,
		       whole_second_before(mono_add_ms(loop_now(own->env->loop),
						       MAX(rest_ms, (int64_t)PERIOD_MS))));
}

static void on_own_problems_route(struct admin_request *request, void *arg)
{
	const struct own_problems *own = arg;
	uint64_t digest;

	if (!span_to_u64(span_str(admin_query(request, "digest")), UINT64_MAX, &digest)) {
		admin_fail(request, 400, "digest: expected an integer");
		return;
	}
	for (size_t i = 0; i < N_KEPT; i++) {
		if (own->kept[i].packed && own->kept[i].digest == digest) {
			admin_reply_json(request, json_incref(own->kept[i].packed));
			return;
		}
	}
	admin_fail(request, 404, "no recent list of problems has this digest");
}

/* ---- the feature ---- */

static int own_problems_open(const struct feature_env *env, void **ret_state)
{
	struct own_problems *own = *ret_state = calloc(1, sizeof(*own));

	if (!own)
		return err_new(-ENOMEM);
	own->env = env;
	loop_timer_init(&own->timer, env->loop, on_own_problems_timer, own);
	own->rules = metric_rules_new();
	if (!own->rules)
		return err_new(-ENOMEM);
	own->source = (struct problem_source){ .fn = own_problems_report, .arg = own };
	problem_source_add(&own->source);
	loop_timer_set(&own->timer, mono_add_ms(loop_now(env->loop), PERIOD_MS));
	admin_route_add(env->admin, OWN_PROBLEMS_PATH, ADMIN_GET, on_own_problems_route, own, "");
	admin_route_share(env->admin, OWN_PROBLEMS_PATH, 0);
	return 0;
}

/* The first configuration record then has a digest. */
static int own_problems_joined(void *state)
{
	struct own_problems *own = state;

	on_own_problems_timer(own);
	loop_timer_set(&own->timer, mono_add_ms(loop_now(own->env->loop), PERIOD_MS / 4));
	return 0;
}

static void own_problems_close(void *state)
{
	struct own_problems *own = state;

	loop_timer_stop(&own->timer);
	problem_source_remove(&own->source);
	metric_rules_free(own->rules);
	json_decref(own->cert_failure);
	for (size_t i = 0; i < N_KEPT; i++)
		json_decref(own->kept[i].packed);
	latest_digest = 0;
	free(own);
}

const struct feature own_problems_feature = {
	.open = own_problems_open,
	.joined = own_problems_joined,
	.close = own_problems_close,
};
