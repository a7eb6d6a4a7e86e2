/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_injection: a member that simulates a crash is unreachable, so the member itself polls the
 * lease. Each tick applies the fault's current effect; ticks stop only once all is restored.
 * The effect is a function of time, not a sum of steps, so nothing must be undone.
 */
#include "daemon/drill/fault_injection.h"

#include <signal.h>
#include <stdio.h>

#include "cluster/identity/pb_decode.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/drill/remote_observer.h"

/* ---- parameters, lease and effect ---- */

enum { MAX_LATENCY_MS = 60000 };

static const char *fault_kind_name(enum fault_kind kind)
{
	static const char *const names[N_FAULT_KINDS] = {
		"drain",         "stop",        "kill",       "blackhole",
		"partition",     "brownout",    "origins",    "port-blackhole",
		"origin-errors", "origin-hang", "origin-slow"
	};

	MUST(kind < N_FAULT_KINDS);
	return names[kind];
}

bool fault_level_is_for(const struct fault_level *level, const char *service)
{
	return !level->service[0] || strcmp(level->service, service) == 0;
}

uint32_t fault_level_capacity_rps(const struct fault_level *level, uint32_t rps)
{
	uint32_t left_rps = (uint32_t)((uint64_t)rps * (100 - level->capacity_cut_pct) / 100);

	return rps && !left_rps ? 1 : left_rps;
}

/* A missing number is 0. */
static bool read_fault_number(const char *text, uint32_t max, uint32_t *ret_number)
{
	uint64_t number = 0;
	bool is_read = !text || span_to_u64(span_str(text), max, &number);

	*ret_number = (uint32_t)number;
	return is_read;
}

static bool read_fault_text(const char *text, char *ret_text, size_t size)
{
	return !text || pb_read_text(pb_borrow(span_str(text)), ret_text, size);
}

static const char *read_partition(fault_param_fn param, const void *arg,
				  struct cluster_partition *cut)
{
	const char *direction = param(arg, "direction");
	bool is_both = !direction || strcmp(direction, "both") == 0;

	cut->drops_inbound = is_both || strcmp(direction, "in") == 0;
	cut->drops_outbound = is_both || strcmp(direction, "out") == 0;
	if (!cut->drops_inbound && !cut->drops_outbound)
		return "direction: expected both, in or out";
	if (!read_fault_text(param(arg, "regions"), cut->regions, sizeof(cut->regions)) ||
	    !cut->regions[0])
		return "regions: expected a comma-separated list of the regions to isolate this "
		       "member from";
	return NULL;
}

static const char *read_brownout(fault_param_fn param, const void *arg, struct fault_level *level)
{
	if (!read_fault_number(param(arg, "latency_ms"), MAX_LATENCY_MS, &level->latency_ms))
		return "latency_ms: expected 0 to 60000";
	if (!read_fault_number(param(arg, "error_pct"), 100, &level->error_pct))
		return "error_pct: expected 0 to 100";
	if (!read_fault_number(param(arg, "capacity_cut_pct"), 100, &level->capacity_cut_pct))
		return "capacity_cut_pct: expected 0 to 100";
	if (!level->latency_ms && !level->error_pct && !level->capacity_cut_pct)
		return "a brownout needs latency_ms, error_pct or capacity_cut_pct";
	return NULL;
}

static const char *read_fault_level(fault_param_fn param, const void *arg, struct fault_spec *spec)
{
	struct fault_level *level = &spec->level;

	if (!read_fault_text(param(arg, "service"), level->service, sizeof(level->service)))
		return "service: expected the name of a service";
	if (spec->kind == FAULT_BROWNOUT)
		return read_brownout(param, arg, level);
	level->origins_fault = spec->kind;
	if (spec->kind == FAULT_ORIGIN_SLOW &&
	    (!read_fault_number(param(arg, "latency_ms"), MAX_LATENCY_MS, &level->latency_ms) ||
	     !level->latency_ms))
		return "latency_ms: expected 1 to 60000";
	if (!read_fault_number(param(arg, "share_pct"), 100, &level->origins_pct) ||
	    !level->origins_pct)
		return "share_pct: expected the share of the origins that fail, 1 to 100";
	return level->service[0] ? NULL : "service: expected the service whose origins fail";
}

const char *fault_spec_parse(fault_param_fn param, const void *arg, struct fault_spec *ret_spec)
{
	struct fault_spec *spec = memset(ret_spec, 0, sizeof(*ret_spec));
	const char *kind = param(arg, "fault");
	uint32_t real, bad;

	while (kind && spec->kind < N_FAULT_KINDS && strcmp(kind, fault_kind_name(spec->kind)) != 0)
		spec->kind++;
	if (!kind || spec->kind == N_FAULT_KINDS)
		return "fault: expected drain, stop, kill, blackhole, partition, brownout, "
		       "origins, port-blackhole, origin-errors, origin-hang or origin-slow";
	if (!read_fault_number(param(arg, "for_ms"), DRILL_MAX_MS, &spec->for_ms))
		return "for_ms: expected 0 to 86400000 (one day)";
	if (!read_fault_number(param(arg, "ramp_ms"), spec->for_ms ? spec->for_ms : DRILL_MAX_MS,
			       &spec->ramp_ms))
		return "ramp_ms: expected no more than for_ms";
	if (!read_fault_number(param(arg, "real"), 1, &real) || (real && spec->kind != FAULT_KILL))
		return "real: expected 0 or 1, and 1 only with fault=kill";
	spec->is_real = real;
	if (!read_fault_number(param(arg, "bad_content"), spec->kind == FAULT_DRAIN, &bad))
		return "bad_content: expected 0 or 1, and 1 only with fault=drain";
	spec->has_bad_content = bad;
	if (fault_kind_has_level(spec->kind))
		return read_fault_level(param, arg, spec);
	return spec->kind == FAULT_PARTITION ? read_partition(param, arg, &spec->cut) : NULL;
}

struct fault fault_init(const struct fault_spec *spec, mono_t now)
{
	return (struct fault){ .spec = *spec,
			       .accepted_at = now,
			       .leased_until = mono_add_ms(now, DRILL_LEASE_MS) };
}

/* The lease counts from the poll, so a delayed response does not lengthen it. */
void fault_renew(struct fault *fault, mono_t polled_at, int64_t lease_ms, mono_t now)
{
	if (fault_why_over(fault, now))
		return;
	fault->is_confirmed = true;
	fault->leased_until = mono_add_ms(polled_at, MIN(lease_ms, (int64_t)DRILL_LEASE_MS));
}

const char *fault_why_over(const struct fault *fault, mono_t now)
{
	if (mono_diff_ms(now, fault->accepted_at) >= fault->spec.for_ms)
		return "its duration has ended";
	return mono_before(now, fault->leased_until) ? NULL : "its lease was not renewed";
}

static struct fault_effect scaled_effect(struct fault_level level, uint32_t pct)
{
	level.latency_ms = level.latency_ms * pct / 100;
	level.error_pct = level.error_pct * pct / 100;
	level.capacity_cut_pct = level.capacity_cut_pct * pct / 100;
	if (level.origins_fault != FAULT_ORIGIN_SLOW) /* only its latency grows */
		level.origins_pct = level.origins_pct * pct / 100;
	return (struct fault_effect){ .strength_pct = pct, .level = level };
}

static enum sock_fault sock_fault_of(const struct fault *fault, int64_t since_ms)
{
	enum fault_kind kind = fault->spec.kind;

	if (kind == FAULT_STOP && since_ms >= fault->spec.notice_ms)
		return since_ms < fault->spec.notice_ms + FAULT_STOP_GRACE_MS ? SOCK_FAULT_REFUSE
									      : SOCK_FAULT_DOWN;
	if (kind == FAULT_BLACKHOLE)
		return SOCK_FAULT_BLACKHOLE;
	if (kind == FAULT_PORT_BLACKHOLE)
		return SOCK_FAULT_BLACKHOLE_CLIENTS;
	return kind == FAULT_KILL ? SOCK_FAULT_DOWN : SOCK_FAULT_NONE;
}

struct fault_effect fault_effect(const struct fault *fault, mono_t now)
{
	const struct fault_spec *spec = &fault->spec;
	int64_t age_ms = mono_diff_ms(now, fault->accepted_at);
	bool ramps = age_ms < spec->ramp_ms;
	struct fault_effect effect = { 0 };

	if (!fault->is_confirmed || fault_why_over(fault, now))
		return effect;
	if (fault_kind_has_level(spec->kind))
		return scaled_effect(spec->level,
				     ramps ? (uint32_t)(100 * age_ms / spec->ramp_ms) : 100);
	if (ramps)
		return effect;
	effect.strength_pct = 100;
	effect.drains = spec->kind == FAULT_DRAIN || spec->kind == FAULT_STOP;
	effect.dies = spec->is_real;
	effect.has_bad_content = spec->has_bad_content;
	effect.sock_fault = sock_fault_of(fault, age_ms - spec->ramp_ms);
	effect.cut = spec->cut;
	if (effect.sock_fault != SOCK_FAULT_NONE &&
	    effect.sock_fault != SOCK_FAULT_BLACKHOLE_CLIENTS)
		effect.cut = (struct cluster_partition){ .drops_inbound = true,
							 .drops_outbound = true,
							 .closes_tcp = effect.sock_fault !=
								       SOCK_FAULT_BLACKHOLE };
	return effect;
}

/* ---- the injector ---- */

#define INJECTOR_KIND OBJ_KIND('f', 'l', 't', 'p')

enum { TICK_MS = 100, LEASE_POLL_MS = 500, POLL_TIMEOUT_MS = 2000 };

enum { METRIC_ACTIVE, N_METRICS };
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_ACTIVE] = { "meridian_drill_fault_active", METRIC_GAUGE, "Is 1 while a drill injects a fault on this member, otherwise 0." },
};
/* clang-format on */

struct fault_injector {
	uint32_t kind;
	struct fault_hooks hooks;
	const struct rpc_conf *rpc_conf;
	struct metric_block *metrics;
	struct remote_observer_api clients; /* fault targets may also be observers */
	struct loop_timer tick;
	bool is_closed;

	bool has_fault;
	struct fault fault;
	char id[DRILL_ID_BYTES]; /* kept after the fault ends */
	struct rpc_peer gtm;
	int64_t began_at_ms;   /* 0: not started */
	const char *cut_short; /* why the fault ended early while its drill ran, or NULL */
	struct rpc_call *call; /* NULL: none in flight */
	mono_t polled_at;

	uint32_t strength_pct; /* with the next two, the state that is in effect */
	enum sock_fault sock_fault;
	struct cluster_partition cut;
	bool apply_failed; /* the last attempt to apply that state failed */
};

static struct fault_effect effect_now(const struct fault_injector *inj)
{
	return inj->has_fault ? fault_effect(&inj->fault, loop_now(inj->rpc_conf->loop))
			      : (struct fault_effect){ 0 };
}

/* Sockets change first, so that a peer that reconnects after the cut is refused. */
static int apply_fault_effect(struct fault_injector *inj, const struct fault_effect *effect)
{
	const struct fault_hooks *hooks = &inj->hooks;
	int sock_r = 0, cut = 0;

	if (inj->apply_failed || effect->sock_fault != inj->sock_fault)
		sock_r = sock_fault_set(hooks->socks, effect->sock_fault,
					&inj->fault.spec.rescue_addr);
	int hook_r = hooks->apply(effect, hooks->arg);
	if (*inj->rpc_conf->cluster &&
	    (inj->apply_failed || memcmp(&effect->cut, &inj->cut, sizeof(inj->cut)) != 0))
		cut = cluster_set_partition(*inj->rpc_conf->cluster, &effect->cut);
	inj->strength_pct = effect->strength_pct;
	inj->sock_fault = effect->sock_fault;
	inj->cut = effect->cut;
	return err_pass(sock_r < 0 ? sock_r : MIN(cut, hook_r));
}

#define KV_FAULT(point)                                                                            \
	kv_str("id", (point)->id), kv_str("fault", fault_kind_name((point)->fault.spec.kind))

static void update_fault(struct fault_injector *inj)
{
	const struct fault_effect effect = effect_now(inj);

	if (effect.dies && inj->began_at_ms) { /* a tick later, so that the log is written */
		raise(SIGKILL);
		_exit(EXIT_FAILURE); /* PID 1 of a container cannot kill itself */
	}
	if (effect.strength_pct && !inj->began_at_ms) {
		inj->began_at_ms = wall_read_us() / 1000;
		LOG_WARN("drill.fault_began", KV_FAULT(inj), kv_str("gtm", inj->gtm.name),
			 kv_uint("for_ms", inj->fault.spec.for_ms));
	}
	int r = apply_fault_effect(inj, &effect);
	if (r < 0 && !inj->apply_failed)
		LOG_ERROR("drill.fault_stuck", KV_FAULT(inj), kv_err(r),
			  kv_str("do", "if meridian_drill_fault_active stays 1 after the drill, "
				       "restart this member"));
	inj->apply_failed = r < 0;
	metric_set(inj->metrics, METRIC_ACTIVE, effect.strength_pct || inj->apply_failed);
	if (inj->has_fault || inj->apply_failed)
		loop_timer_set(&inj->tick, mono_add_ms(loop_now(inj->rpc_conf->loop), TICK_MS));
}

static void end_fault(struct fault_injector *inj, const char *why)
{
	if (!inj->has_fault)
		return;
	inj->has_fault = false;
	rpc_call_cancel(TAKE(inj->call));
	update_fault(inj);
	LOG_INFO("drill.fault_ended", KV_FAULT(inj), kv_str("reason", why));
}

static void end_fault_early(struct fault_injector *inj, const char *why)
{
	if (inj->has_fault && mono_diff_ms(loop_now(inj->rpc_conf->loop), inj->fault.accepted_at) <
				      inj->fault.spec.for_ms)
		inj->cut_short = why;
	end_fault(inj, why);
}

void fault_injector_end(struct fault_injector *inj, const char *id, const char *why)
{
	if (strcmp(inj->id, id) == 0)
		end_fault(inj, why);
}

static void on_fault_lease(const struct rpc_response *answer, void *arg)
{
	struct fault_injector *inj = OBJ_CAST(struct fault_injector, arg, INJECTOR_KIND);
	uint64_t lease_ms;

	inj->call = NULL;
	if (answer->status != 200 || !span_to_u64(answer->body, DRILL_MAX_MS, &lease_ms))
		return;
	if (lease_ms == 0) {
		end_fault(inj, "the drill has ended");
		return;
	}
	fault_renew(&inj->fault, inj->polled_at, (int64_t)lease_ms, loop_now(inj->rpc_conf->loop));
	update_fault(inj);
}

/* If the request cannot be started, the lease is not renewed. */
static void poll_fault_lease(struct fault_injector *inj)
{
	char target[64];
	const struct rpc_request request = {
		.at = inj->gtm.name, .peer = &inj->gtm, .method = ADMIN_GET, .target = target
	};

	snprintf(target, sizeof(target), "/drill/lease?id=%s", inj->id);
	rpc_call_cancel(TAKE(inj->call));
	inj->polled_at = loop_now(inj->rpc_conf->loop);
	(void)rpc_call_start(inj->hooks.calls, &request, on_fault_lease, inj, &inj->call);
}

static void on_fault_tick(void *arg)
{
	struct fault_injector *inj = OBJ_CAST(struct fault_injector, arg, INJECTOR_KIND);
	mono_t now = loop_now(inj->rpc_conf->loop);
	const char *why = inj->hooks.conf(inj->hooks.arg)->allow ? fault_why_over(&inj->fault, now)
								 : "a reload disabled drills.allow";

	if (why)
		end_fault_early(inj, why);
	if (inj->has_fault &&
	    mono_diff_ms(now, inj->polled_at) >= (inj->call ? POLL_TIMEOUT_MS : LEASE_POLL_MS))
		poll_fault_lease(inj);
	update_fault(inj);
}

static bool refuse_fault(struct admin_request *request, int status, const char *why)
{
	admin_fail(request, status, why);
	return false;
}

static const char *fault_query_param(const void *request, const char *key)
{
	return admin_query(request, key);
}

bool fault_spec_from_query(struct admin_request *request, struct fault_spec *ret_spec)
{
	const char *error = fault_spec_parse(fault_query_param, request, ret_spec);

	return !error || refuse_fault(request, 400, error);
}

static bool may_accept_fault(const struct fault_injector *inj, struct admin_request *request,
			     const struct fault_spec *spec)
{
	const struct drills_conf *conf = inj->hooks.conf(inj->hooks.arg);

	if (!conf->allow)
		return refuse_fault(
			request, 403,
			"this member does not allow drills; set drills.allow to true and reload");
	if (spec->is_real && !conf->supervised)
		return refuse_fault(request, 403,
				    "a real kill needs drills.supervised, which confirms that a "
				    "supervisor restarts this member");
	if (!request->caller.peer) /* only GTMs may forward requests to this route */
		return refuse_fault(request, 403,
				    "send the request to the coordinating GTM with at=MEMBER; the "
				    "coordinating GTM cannot be a target");
	return !inj->is_closed || refuse_fault(request, 409, "this member is stopping");
}

static bool is_drill_id(const char *id)
{
	return id && strspn(id, "0123456789abcdef") == DRILL_ID_BYTES - 1 &&
	       !id[DRILL_ID_BYTES - 1];
}

static bool accept_fault(struct fault_injector *inj, struct admin_request *request)
{
	const char *id = admin_query(request, "id");
	mono_t now = loop_now(inj->rpc_conf->loop);
	struct fault_spec spec;

	if (!fault_spec_from_query(request, &spec) || !may_accept_fault(inj, request, &spec))
		return false;
	const char *error = inj->hooks.validate(&spec, inj->hooks.arg);
	if (error)
		return refuse_fault(request, 400, error);
	if (inj->has_fault)
		return (id && strcmp(id, inj->id) == 0 && spec.kind == inj->fault.spec.kind) ||
		       refuse_fault(request, 409, "another fault is already active on this member");
	request->skips_audit = admin_query(request, "check") != NULL;
	if (request->skips_audit)
		return true;
	if (!is_drill_id(id) || !spec.for_ms)
		return refuse_fault(request, 400,
				    "expected the parameters id (the drill's lease) and for_ms");
	snprintf(inj->id, sizeof(inj->id), "%s", id);
	inj->gtm = *request->caller.peer;
	inj->fault = fault_init(&spec, now);
	inj->has_fault = true;
	inj->began_at_ms = 0;
	inj->cut_short = NULL;
	inj->polled_at = mono_add_ms(now, -LEASE_POLL_MS);
	loop_timer_set(&inj->tick, now); /* after the response, which the fault would block */
	return true;
}

json_t *fault_injector_to_json(const struct fault_injector *inj)
{
	const struct fault *fault = &inj->fault;
	mono_t now = loop_now(inj->rpc_conf->loop);

	if (!inj->has_fault)
		return json_null();
	return json_pack("{s:s, s:s, s:s, s:o?, s:I, s:I, s:i}", "id", inj->id, "fault",
			 fault_kind_name(fault->spec.kind), "gtm", inj->gtm.name, "began_at_ms",
			 inj->began_at_ms ? json_integer(inj->began_at_ms) : NULL, "left_ms",
			 (json_int_t)(fault->spec.for_ms - mono_diff_ms(now, fault->accepted_at)),
			 "lease_ms", (json_int_t)mono_diff_ms(fault->leased_until, now),
			 "strength_pct", (int)inj->strength_pct);
}

static json_t *last_fault_to_json(const struct fault_injector *inj)
{
	if (inj->has_fault || !inj->id[0])
		return json_null();
	return json_pack("{s:s, s:b, s:s?}", "id", inj->id, "began", inj->began_at_ms != 0,
			 "cut_short", inj->cut_short);
}

static void on_drill_fault_route(struct admin_request *request, void *arg)
{
	struct fault_injector *inj = OBJ_CAST(struct fault_injector, arg, INJECTOR_KIND);
	const struct drills_conf *conf = inj->hooks.conf(inj->hooks.arg);
	const char *verb = admin_query(request, "do");

	if (request->method == ADMIN_POST && verb && strcmp(verb, "end") == 0)
		end_fault_early(inj, "an operator ended it");
	else if (request->method == ADMIN_POST && !accept_fault(inj, request))
		return;
	admin_reply_json(request,
			 json_pack("{s:s, s:b, s:b, s:o, s:o}", "member", inj->rpc_conf->node->name,
				   "allowed", conf->allow, "supervised", conf->supervised, "fault",
				   fault_injector_to_json(inj), "last", last_fault_to_json(inj)));
}

int fault_injector_new(const struct fault_hooks *hooks, struct fault_injector **ret_inj)
{
	struct fault_injector *inj = OBJ_NEW(struct fault_injector, INJECTOR_KIND);

	if (!inj)
		return err_new(-ENOMEM);
	inj->hooks = *hooks;
	inj->rpc_conf = rpc_get_conf(hooks->calls);
	loop_timer_init(&inj->tick, inj->rpc_conf->loop, on_fault_tick, inj);
	int r = metric_block_new(metric_defs, N_METRICS, NULL, &inj->metrics);
	if (r < 0) {
		fault_injector_free(inj);
		return err_pass(r);
	}
	admin_route_add(inj->rpc_conf->admin, "/drill/fault", ADMIN_GET | ADMIN_POST,
			on_drill_fault_route, inj,
			"the drill fault that is active on this member; POST ?do=end removes it");
	admin_route_share(inj->rpc_conf->admin, "/drill/fault", ROLE_GTM);
	remote_observer_api_init(&inj->clients, &inj->hooks);
	*ret_inj = inj;
	return 0;
}

void fault_injector_close(struct fault_injector *inj)
{
	if (!inj)
		return;
	inj->is_closed = true;
	end_fault_early(inj, "the process is exiting");
	loop_timer_stop(&inj->tick);
}

void fault_injector_free(struct fault_injector *inj)
{
	if (!inj)
		return;
	fault_injector_close(inj);
	remote_observer_api_fini(&inj->clients);
	metric_block_free(inj->metrics);
	OBJ_FREE(inj);
}
