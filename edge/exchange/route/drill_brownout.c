/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_brownout: see the header. It comes before guards and the cache: it is the edge that is
 * unwell.
 */
#include "edge/exchange/route/drill_brownout.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

int brownouts_new(size_t n_services, struct brownout **ret_brownouts)
{
	*ret_brownouts = calloc(n_services + 1, sizeof(**ret_brownouts));
	return *ret_brownouts ? 0 : err_new(-ENOMEM);
}

uint64_t brownout_drill_client(const struct exchange *x)
{
	if (!x->world->brownouts ||
	    !atomic_load_explicit(&x->world->brownouts[exchange_service_at(x)].has_origin_fault,
				  memory_order_relaxed))
		return 0;
	for (size_t i = 0; i < x->request->n_fields; i++) {
		const struct http_field *field = &x->request->fields[i];

		if (span_ieq(field->name, SPAN_LIT("Meridian-Drill-Client")))
			return hash_fixed(field->value, 0);
	}
	return 0;
}

static void on_time(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->state == EXCHANGE_STALL) /* else it has failed meanwhile */
		exchange_run(x);
}

enum exchange_step step_stall(struct exchange *x)
{
	const struct brownout *its = &x->world->brownouts[exchange_service_at(x)];
	uint32_t latency_ms = atomic_load_explicit(&its->latency_ms, memory_order_relaxed);

	if (latency_ms && !x->stall && (x->stall = ARENA_NEW(x->arena, struct loop_timer))) {
		loop_timer_init(x->stall, x->env->loop, on_time, x);
		loop_timer_set(x->stall, mono_add_ms(x->began_at, latency_ms));
		return STEP_WAIT;
	}
	if (rng_below(&x->env->rng, 100) <
	    atomic_load_explicit(&its->error_pct, memory_order_relaxed)) {
		exchange_refuse(x, REASON_DRILL);
		return STEP_WAIT;
	}
	exchange_goto(x, EXCHANGE_ROUTE);
	return exchange_admit(x);
}
