/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_injection: a member that simulates a crash is unreachable, so the member itself polls the
 * lease. Each tick applies the fault's current effect; ticks stop only once all is restored.
 */
#include "daemon/drill/fault_injection.h"

#include <signal.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/drill/admin_clients.h"

#define POINT_KIND OBJ_KIND('f', 'l', 't', 'p')

enum { TICK_MS = 100, ASK_MS = 500, ANSWER_MS = 2000 };

enum { METRIC_ACTIVE, N_METRICS };
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_ACTIVE] = { "meridian_drill_fault_active", METRIC_GAUGE, "Is 1 while a drill injects a fault on this member, otherwise 0." },
};
/* clang-format on */

struct fault_point {
	uint32_t kind;
	struct fault_host host;
	const struct calls_setup *home;
	struct metric_block *metrics;
	struct clients_page *clients; /* fault targets may also be observers */
	struct loop_timer tick;
	bool is_closed;

	bool has_fault;
	struct fault fault;
	char id[DRILL_ID_BYTES]; /* kept after the fault ends */
	struct call_peer gtm;
	int64_t began_at_ms;   /* 0: not started */
	const char *cut_short; /* why the fault ended early while its drill ran, or NULL */
	struct call *call;     /* NULL: none in flight */
	mono_t asked_at;

	enum sock_parking parking; /* with `cut`, the state that is in effect */
	struct cluster_cut cut;
	bool is_unsure; /* the last attempt to apply that state failed */
};

static struct fault_effect effect_now(const struct fault_point *point)
{
	return point->has_fault ? fault_effect(&point->fault, loop_now(point->home->loop))
				: (struct fault_effect){ 0 };
}

/* Sockets change first, so that a peer that reconnects after the cut is refused. */
static int bring_about(struct fault_point *point, const struct fault_effect *effect)
{
	const struct fault_host *host = &point->host;
	int parked = 0, cut = 0;

	if (point->is_unsure || effect->parking != point->parking)
		parked = sock_park(host->socks, effect->parking, &point->fault.order.rescue_addr);
	int suffered = host->suffer(effect, host->arg);
	if (*point->home->cluster &&
	    (point->is_unsure || memcmp(&effect->cut, &point->cut, sizeof(point->cut)) != 0))
		cut = cluster_cut(*point->home->cluster, &effect->cut);
	point->parking = effect->parking;
	point->cut = effect->cut;
	return err_pass(parked < 0 ? parked : MIN(cut, suffered));
}

#define KV_FAULT(point)                                                                            \
	kv_str("id", (point)->id), kv_str("fault", fault_kind_name((point)->fault.order.kind))

static void act(struct fault_point *point)
{
	const struct fault_effect effect = effect_now(point);

	if (effect.dies && point->began_at_ms) { /* a tick later, so that the log is written */
		raise(SIGKILL);
		_exit(EXIT_FAILURE); /* PID 1 of a container cannot kill itself */
	}
	if (effect.strength_pct && !point->began_at_ms) {
		point->began_at_ms = wall_read_us() / 1000;
		LOG_WARN("drill.fault_began", KV_FAULT(point), kv_str("gtm", point->gtm.name),
			 kv_uint("for_ms", point->fault.order.for_ms));
	}
	int r = bring_about(point, &effect);
	if (r < 0 && !point->is_unsure)
		LOG_ERROR("drill.fault_stuck", KV_FAULT(point), kv_err(r),
			  kv_str("do", "if meridian_drill_fault_active stays 1 after the drill, "
				       "restart this member"));
	point->is_unsure = r < 0;
	metric_set(point->metrics, METRIC_ACTIVE, effect.strength_pct || point->is_unsure);
	if (point->has_fault || point->is_unsure)
		loop_timer_set(&point->tick, mono_add_ms(loop_now(point->home->loop), TICK_MS));
}

static void end(struct fault_point *point, const char *why)
{
	if (!point->has_fault)
		return;
	point->has_fault = false;
	call_cancel(TAKE(point->call));
	act(point);
	LOG_INFO("drill.fault_ended", KV_FAULT(point), kv_str("reason", why));
}

static void cut_short(struct fault_point *point, const char *why)
{
	if (point->has_fault && mono_diff_ms(loop_now(point->home->loop), point->fault.ordered_at) <
					point->fault.order.for_ms)
		point->cut_short = why;
	end(point, why);
}

void fault_point_end(struct fault_point *point, const char *id, const char *why)
{
	if (strcmp(point->id, id) == 0)
		end(point, why);
}

static void on_lease(const struct call_answer *answer, void *arg)
{
	struct fault_point *point = OBJ_CAST(struct fault_point, arg, POINT_KIND);
	uint64_t lease_ms;

	point->call = NULL;
	if (answer->status != 200 || !span_to_u64(answer->body, DRILL_MAX_MS, &lease_ms))
		return;
	if (lease_ms == 0) {
		end(point, "the drill has ended");
		return;
	}
	fault_renew(&point->fault, point->asked_at, (int64_t)lease_ms, loop_now(point->home->loop));
	act(point);
}

/* If the request cannot be started, the lease is not renewed. */
static void ask(struct fault_point *point)
{
	char target[64];
	const struct call_request request = {
		.at = point->gtm.name, .peer = &point->gtm, .method = ADMIN_GET, .target = target
	};

	snprintf(target, sizeof(target), "/drill/lease?id=%s", point->id);
	call_cancel(TAKE(point->call));
	point->asked_at = loop_now(point->home->loop);
	(void)call_start(point->host.calls, &request, on_lease, point, &point->call);
}

static void on_tick(void *arg)
{
	struct fault_point *point = OBJ_CAST(struct fault_point, arg, POINT_KIND);
	mono_t now = loop_now(point->home->loop);
	const char *why = point->host.conf(point->host.arg)->allow
				  ? fault_why_over(&point->fault, now)
				  : "a reload disabled drills.allow";

	if (why)
		cut_short(point, why);
	if (point->has_fault &&
	    mono_diff_ms(now, point->asked_at) >= (point->call ? ANSWER_MS : ASK_MS))
		ask(point);
	act(point);
}

static bool refuse(struct admin_request *request, int status, const char *why)
{
	admin_fail(request, status, why);
	return false;
}

static const char *word_of(const void *request, const char *key)
{
	return admin_query(request, key);
}

bool fault_order_of_request(struct admin_request *request, struct fault_order *ret_order)
{
	const char *wrong = fault_order_read(word_of, request, ret_order);

	return !wrong || refuse(request, 400, wrong);
}

static bool may_take(const struct fault_point *point, struct admin_request *request,
		     const struct fault_order *order)
{
	const struct drills_conf *conf = point->host.conf(point->host.arg);

	if (!conf->allow)
		return refuse(
			request, 403,
			"this member does not allow drills; set drills.allow to true and reload");
	if (order->is_real && !conf->supervised)
		return refuse(request, 403,
			      "a real kill needs drills.supervised, which confirms that a "
			      "supervisor restarts this member");
	if (!request->caller.peer) /* only GTMs may forward requests to this route */
		return refuse(request, 403,
			      "send the request to the coordinating GTM with at=MEMBER; the "
			      "coordinating GTM cannot be a target");
	return !point->is_closed || refuse(request, 409, "this member is stopping");
}

static bool is_id(const char *id)
{
	return id && strspn(id, "0123456789abcdef") == DRILL_ID_BYTES - 1 &&
	       !id[DRILL_ID_BYTES - 1];
}

static bool take(struct fault_point *point, struct admin_request *request)
{
	const char *id = admin_query(request, "id");
	mono_t now = loop_now(point->home->loop);
	struct fault_order order;

	if (!fault_order_of_request(request, &order) || !may_take(point, request, &order))
		return false;
	const char *wrong = point->host.judge(&order, point->host.arg);
	if (wrong)
		return refuse(request, 400, wrong);
	if (point->has_fault)
		return (id && strcmp(id, point->id) == 0 &&
			order.kind == point->fault.order.kind) ||
		       refuse(request, 409, "another fault is already active on this member");
	request->is_routine = admin_query(request, "check") != NULL;
	if (request->is_routine)
		return true;
	if (!is_id(id) || !order.for_ms)
		return refuse(request, 400,
			      "expected the parameters id (the drill's lease) and for_ms");
	snprintf(point->id, sizeof(point->id), "%s", id);
	point->gtm = *request->caller.peer;
	point->fault = fault_of(&order, now);
	point->has_fault = true;
	point->began_at_ms = 0;
	point->cut_short = NULL;
	point->asked_at = mono_add_ms(now, -ASK_MS);
	loop_timer_set(&point->tick, now); /* after the response, which the fault would block */
	return true;
}

json_t *fault_point_to_json(const struct fault_point *point)
{
	const struct fault *fault = &point->fault;
	mono_t now = loop_now(point->home->loop);

	if (!point->has_fault)
		return json_null();
	return json_pack("{s:s, s:s, s:s, s:o?, s:I, s:I, s:i}", "id", point->id, "fault",
			 fault_kind_name(fault->order.kind), "gtm", point->gtm.name, "began_at_ms",
			 point->began_at_ms ? json_integer(point->began_at_ms) : NULL, "left_ms",
			 (json_int_t)(fault->order.for_ms - mono_diff_ms(now, fault->ordered_at)),
			 "lease_ms", (json_int_t)mono_diff_ms(fault->leased_until, now),
			 "strength_pct", (int)effect_now(point).strength_pct);
}

static json_t *last_to_json(const struct fault_point *point)
{
	if (point->has_fault || !point->id[0])
		return json_null();
	return json_pack("{s:s, s:b, s:s?}", "id", point->id, "began", point->began_at_ms != 0,
			 "cut_short", point->cut_short);
}

static void on_page(struct admin_request *request, void *arg)
{
	struct fault_point *point = OBJ_CAST(struct fault_point, arg, POINT_KIND);
	const struct drills_conf *conf = point->host.conf(point->host.arg);
	const char *verb = admin_query(request, "do");

	if (request->method == ADMIN_POST && verb && strcmp(verb, "end") == 0)
		cut_short(point, "an operator ended it");
	else if (request->method == ADMIN_POST && !take(point, request))
		return;
	admin_say(request,
		  json_pack("{s:s, s:b, s:b, s:o, s:o}", "member", point->home->node->name,
			    "allowed", conf->allow, "supervised", conf->supervised, "fault",
			    fault_point_to_json(point), "last", last_to_json(point)));
}

static bool allows_drills(void *arg)
{
	const struct fault_point *point = OBJ_CAST(struct fault_point, arg, POINT_KIND);

	return point->host.conf(point->host.arg)->allow;
}

int fault_point_new(const struct fault_host *host, struct fault_point **ret_point)
{
	struct fault_point *point = OBJ_NEW(struct fault_point, POINT_KIND);

	if (!point)
		return err_new(-ENOMEM);
	point->host = *host;
	point->home = calls_home(host->calls);
	loop_timer_init(&point->tick, point->home->loop, on_tick, point);
	int r = metric_block_new(metric_defs, N_METRICS, NULL, &point->metrics);
	if (r == 0)
		r = admin_page(
			point->home->admin, "/drill/fault", ADMIN_GET | ADMIN_POST, on_page, point,
			"the drill fault that is active on this member; POST ?do=end removes it");
	if (r == 0)
		r = clients_page_new(point->home->loop, point->home->admin, allows_drills, point,
				     &point->clients);
	if (r < 0) {
		fault_point_free(point);
		return err_pass(r);
	}
	admin_share(point->home->admin, "/drill/fault", ROLE_GTM);
	*ret_point = point;
	return 0;
}

void fault_point_close(struct fault_point *point)
{
	if (!point)
		return;
	point->is_closed = true;
	cut_short(point, "the process is exiting");
	loop_timer_stop(&point->tick);
}

void fault_point_free(struct fault_point *point)
{
	if (!point)
		return;
	fault_point_close(point);
	clients_page_free(point->clients);
	metric_block_free(point->metrics);
	OBJ_FREE(point);
}
