/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_brownout: runs before the guards and the cache, because it simulates an unhealthy edge.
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
	if (!x->config->brownouts ||
	    !atomic_load_explicit(&x->config->brownouts[exchange_service_at(x)].has_origin_fault,
				  memory_order_relaxed))
		return 0;
	const struct http_header *header =
		http_head_find_other(x->request, SPAN_LIT("Meridian-Drill-Client"));
	return header ? hash_fixed(header->value, 0) : 0;
}

struct brownout_delay {
	struct loop_timer timer;
	struct exchange_cleanup cleanup;
};

static enum exchange_step inject_error(struct exchange *x)
{
	const struct brownout *brownout = &x->config->brownouts[exchange_service_at(x)];
	uint32_t error_pct = atomic_load_explicit(&brownout->error_pct, memory_order_relaxed);

	return rng_below(&x->ctx->rng, 100) < error_pct ? exchange_refuse(x, REASON_DRILL)
							: STEP_NEXT;
}

static void on_delay_timer(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	exchange_resume(x, inject_error(x));
}

static void stop_delay_timer(void *timer)
{
	loop_timer_stop(timer);
}

enum exchange_step step_stall(struct exchange *x)
{
	const struct brownout *brownout = &x->config->brownouts[exchange_service_at(x)];
	uint32_t latency_ms = atomic_load_explicit(&brownout->latency_ms, memory_order_relaxed);
	struct brownout_delay *delay;

	if (!latency_ms || !(delay = ARENA_NEW(x->arena, struct brownout_delay)))
		return inject_error(x);
	loop_timer_init(&delay->timer, x->ctx->loop, on_delay_timer, x);
	loop_timer_set(&delay->timer, mono_add_ms(x->began_at, latency_ms));
	delay->cleanup = (struct exchange_cleanup){ .release = stop_delay_timer,
						    .cancel = stop_delay_timer,
						    .arg = &delay->timer };
	exchange_add_cleanup(x, &delay->cleanup);
	return STEP_WAIT;
}
