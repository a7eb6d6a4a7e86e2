/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_sampler: a token bucket limits the system calls. Its lower half is reserved for new
 * connections from networks without a recent sample, so that busy networks cannot starve the
 * others. A slow scan of the conn_set finds long-lived connections, which therefore need no timer
 * or list link.
 */
#include "edge/listen/rtt_sampler.h"

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics.h"

#define SAMPLER_KIND OBJ_KIND('s', 'm', 'p', 'l')

enum {
	TICK_MS = 500,
	STEPS_A_TICK = 32,
	MAX_WAITING = 64,
	LATELY_MS = 4000,
	LATELY_BITS = 8192, /* under load, an eighth of them are set per period */
	QUIET_MS = (SAMPLER_AGAIN_S - 5) * 1000, /* after this, the kernel's RTT is stale */
	NUDGED_S = 2,
	ENOUGH_SEGMENTS = 16,
	DELAYED_ACK_US = 40000,
};

static const struct limit_rate rate = { .interval_ns = MS_PER_S * NS_PER_MS / SAMPLER_PER_S,
					.burst = SAMPLER_PER_S };

struct sampler {
	uint32_t kind;
	struct sampler_setup setup;
	struct loop_timer tick; /* while there are connections */
	int64_t full_at_ns;     /* of limit_rate_take() */
	uint32_t walked;
	uint64_t seed; /* hashes into `recent`; changes, so that collisions do not persist */
	mono_t lately_until;
	uint64_t lately[LATELY_BITS / 64];
	size_t n_waiting;
	struct rtt_sample waiting[MAX_WAITING];
};

struct batch {
	struct mail mail;
	sampler_fn fn;
	void *arg;
	size_t n;
	struct rtt_sample samples[];
};

static void on_batch(struct mail *mail, bool dropped)
{
	struct batch *batch = CONTAINER_OF(mail, struct batch, mail);

	if (!dropped)
		batch->fn(batch->samples, batch->n, batch->arg);
	free(batch);
}

static void post(struct sampler *sampler)
{
	size_t n = sampler->n_waiting;
	struct batch *batch = n > 0 ? malloc(sizeof(*batch) + n * sizeof(struct rtt_sample)) : NULL;

	sampler->n_waiting = 0;
	if (!batch)
		return;
	*batch = (struct batch){
		.mail.fn = on_batch, .fn = sampler->setup.fn, .arg = sampler->setup.arg, .n = n
	};
	memcpy(batch->samples, sampler->waiting, n * sizeof(struct rtt_sample));
	mailbox_post(sampler->setup.mailbox, &batch->mail);
}

/* The smoothed RTT includes the client's own delays. It is used only if it exceeds the minimum by
 * more than those explain, which means that the minimum belongs to an earlier path. */
uint32_t sampler_path_us(const struct conn_rtt *rtt)
{
	int64_t sure_us = (int64_t)rtt->smooth_us - 4 * (int64_t)rtt->deviation_us - DELAYED_ACK_US;

	return rtt->n_segments >= ENOUGH_SEGMENTS && sure_us > rtt->least_us ? (uint32_t)sure_us
									     : rtt->least_us;
}

static void note(struct sampler *sampler, const struct conn *conn, const struct conn_rtt *rtt)
{
	const struct rtt_sample sample = { net_of_ip(addr_ip(conn_remote_addr(conn))),
					   sampler_path_us(rtt) };

	metric_observe_us(sampler->setup.metrics, EDGE_METRIC_CLIENT_RTT, sample.rtt_us);
	sampler->waiting[sampler->n_waiting++] = sample;
	if (sampler->n_waiting == MAX_WAITING)
		post(sampler);
}

static uint32_t seconds(mono_t now)
{
	return (uint32_t)(now.ns / (MS_PER_S * NS_PER_MS));
}

static bool take_token(struct sampler *sampler, bool is_needed, mono_t now)
{
	return (is_needed || sampler->full_at_ns - now.ns < rate.interval_ns * rate.burst / 2) &&
	       limit_rate_take(&rate, now, &sampler->full_at_ns).passes;
}

static bool take_token_for(struct sampler *sampler, struct span ip, mono_t now)
{
	if (sampler->full_at_ns - now.ns > rate.interval_ns * rate.burst)
		return false; /* under load, most connections return here */
	if (!mono_before(now, sampler->lately_until)) {
		memset(sampler->lately, 0, sizeof(sampler->lately));
		sampler->lately_until = mono_add_ms(now, LATELY_MS);
		sampler->seed = rng_u64(&sampler->setup.crowd->rng);
	}
	net_key net = net_of_ip(ip);
	uint64_t at = hash_fixed(span_of(&net, sizeof(net)), sampler->seed) % LATELY_BITS;
	uint64_t bit = UINT64_C(1) << at % 64;

	if (!take_token(sampler, !(sampler->lately[at / 64] & bit), now))
		return false;
	sampler->lately[at / 64] |= bit;
	return true;
}

void sampler_meet(struct sampler *sampler, struct conn *conn, mono_t now)
{
	struct span ip = addr_ip(conn_remote_addr(conn));
	struct conn_rtt rtt;

	if (ip.len == 0)
		return;
	conn_crowd_member(conn)->time_at_s = (seconds(now) + SAMPLER_AGAIN_S) & INT32_MAX;
	if (sampler->tick.at.ns == MONO_NEVER.ns)
		loop_timer_set(&sampler->tick, mono_add_ms(now, TICK_MS));
	if (!take_token_for(sampler, ip, now))
		metric_add(sampler->setup.metrics, EDGE_METRIC_CLIENT_RTT_SKIPPED, 1);
	else if (conn_rtt(conn, &rtt) == 0)
		note(sampler, conn, &rtt);
}

static void meet_again(struct sampler *sampler, struct conn *conn, mono_t now)
{
	struct crowd_member *member = conn_crowd_member(conn);
	struct conn_rtt rtt;
	bool nudged = false;

	if (member->time_at_s == 0 || member->time_at_s > seconds(now) ||
	    !take_token(sampler, false, now))
		return;
	if (conn_rtt(conn, &rtt) == 0) {
		if (member->is_nudged || rtt.quiet_ms < QUIET_MS)
			note(sampler, conn, &rtt);
		else
			nudged = conn_nudge(conn);
	}
	member->is_nudged = nudged;
	member->time_at_s = (seconds(now) + (nudged ? NUDGED_S : SAMPLER_AGAIN_S)) & INT32_MAX;
}

static void on_tick(void *arg)
{
	struct sampler *sampler = OBJ_CAST(struct sampler, arg, SAMPLER_KIND);
	const struct crowd *crowd = sampler->setup.crowd;
	mono_t now = loop_now(sampler->setup.loop);

	for (uint32_t i = 0; i < STEPS_A_TICK && i < crowd->n; i++) {
		sampler->walked = (sampler->walked + 1) % crowd->n;
		meet_again(sampler, crowd->conns[sampler->walked], now);
	}
	post(sampler);
	if (crowd->n > 0)
		loop_timer_set(&sampler->tick, mono_add_ms(now, TICK_MS));
}

int sampler_new(const struct sampler_setup *setup, struct sampler **ret_sampler)
{
	struct sampler *sampler = OBJ_NEW(struct sampler, SAMPLER_KIND);

	if (!sampler)
		return err_new(-ENOMEM);
	sampler->setup = *setup;
	loop_timer_init(&sampler->tick, setup->loop, on_tick, sampler);
	*ret_sampler = sampler;
	return 0;
}

void sampler_free(struct sampler *sampler)
{
	if (!sampler)
		return;
	loop_timer_stop(&sampler->tick);
	OBJ_FREE(sampler);
}
