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
#include "edge/http/edge_metrics_list.h"

#define RTT_SAMPLER_KIND OBJ_KIND('s', 'm', 'p', 'l')

enum {
	TICK_MS = 500,
	CONNS_PER_TICK = 32,
	MAX_WAITING = 64,
	RECENT_MS = 4000,
	RECENT_BITS = 8192, /* under load, an eighth of them are set per period */
	STALE_MS = (RTT_SAMPLER_INTERVAL_S - 5) * 1000, /* after this, the kernel's RTT is stale */
	PING_WAIT_S = 2,
	MIN_SEGMENTS = 16,
	DELAYED_ACK_US = 40000,
};

static const struct gcra_rate rate = { .interval_ns = MS_PER_S * NS_PER_MS / RTT_SAMPLER_PER_S,
				       .burst = RTT_SAMPLER_PER_S };

struct rtt_sampler {
	uint32_t kind;
	struct rtt_sampler_setup setup;
	struct loop_timer tick; /* while there are connections */
	int64_t full_at_ns;     /* of gcra_take() */
	uint32_t scan_index;
	uint64_t seed; /* hashes into `recent`; changes, so that collisions do not persist */
	mono_t recent_until;
	uint64_t recent[RECENT_BITS / 64];
	size_t n_waiting;
	struct rtt_sample waiting[MAX_WAITING];
};

struct rtt_sample_batch {
	struct mail mail;
	rtt_sampler_fn fn;
	void *arg;
	size_t n;
	struct rtt_sample samples[];
};

static void on_rtt_batch(struct mail *mail, bool dropped)
{
	struct rtt_sample_batch *batch = CONTAINER_OF(mail, struct rtt_sample_batch, mail);

	if (!dropped)
		batch->fn(batch->samples, batch->n, batch->arg);
	free(batch);
}

static void rtt_sampler_flush(struct rtt_sampler *sampler)
{
	size_t n = sampler->n_waiting;
	struct rtt_sample_batch *batch =
		n > 0 ? malloc(sizeof(*batch) + n * sizeof(struct rtt_sample)) : NULL;

	sampler->n_waiting = 0;
	if (!batch)
		return;
	*batch = (struct rtt_sample_batch){
		.mail.fn = on_rtt_batch, .fn = sampler->setup.fn, .arg = sampler->setup.arg, .n = n
	};
	memcpy(batch->samples, sampler->waiting, n * sizeof(struct rtt_sample));
	mailbox_post(sampler->setup.mailbox, &batch->mail);
}

/* The smoothed RTT includes the client's own delays. It is used only if it exceeds the minimum by
 * more than those explain, which means that the minimum belongs to an earlier path. */
uint32_t rtt_sampler_path_us(const struct conn_rtt *rtt)
{
	int64_t lower_bound_us =
		(int64_t)rtt->smoothed_us - 4 * (int64_t)rtt->deviation_us - DELAYED_ACK_US;

	return rtt->n_segments >= MIN_SEGMENTS && lower_bound_us > rtt->min_us
		       ? (uint32_t)lower_bound_us
		       : rtt->min_us;
}

static void rtt_sampler_record(struct rtt_sampler *sampler, const struct addr *client,
			       const struct conn_rtt *rtt)
{
	const struct rtt_sample sample = { net_of_ip(addr_ip(client)), rtt_sampler_path_us(rtt) };

	metric_observe_us(sampler->setup.metrics, EDGE_METRIC_CLIENT_RTT, sample.rtt_us);
	sampler->waiting[sampler->n_waiting++] = sample;
	if (sampler->n_waiting == MAX_WAITING)
		rtt_sampler_flush(sampler);
}

static uint32_t mono_whole_seconds(mono_t now)
{
	return (uint32_t)(now.ns / (MS_PER_S * NS_PER_MS));
}

static bool rtt_token_take(struct rtt_sampler *sampler, bool use_reserve, mono_t now)
{
	return (use_reserve || sampler->full_at_ns - now.ns < rate.interval_ns * rate.burst / 2) &&
	       gcra_take(&rate, now, &sampler->full_at_ns).passes;
}

static bool rtt_token_take_for_net(struct rtt_sampler *sampler, struct span ip, mono_t now)
{
	if (sampler->full_at_ns - now.ns > rate.interval_ns * rate.burst)
		return false; /* under load, most connections return here */
	if (!mono_before(now, sampler->recent_until)) {
		memset(sampler->recent, 0, sizeof(sampler->recent));
		sampler->recent_until = mono_add_ms(now, RECENT_MS);
		sampler->seed = rng_u64(&sampler->setup.conn_set->rng);
	}
	net_key net = net_of_ip(ip);
	uint64_t at = hash_fixed(span_of(&net, sizeof(net)), sampler->seed) % RECENT_BITS;
	uint64_t bit = UINT64_C(1) << at % 64;

	if (!rtt_token_take(sampler, !(sampler->recent[at / 64] & bit), now))
		return false;
	sampler->recent[at / 64] |= bit;
	return true;
}

/* Returns true if a new connection from this address may be sampled. */
static bool rtt_sampler_admit(struct rtt_sampler *sampler, struct span ip, mono_t now)
{
	if (sampler->tick.at.ns == MONO_NEVER.ns)
		loop_timer_set(&sampler->tick, mono_add_ms(now, TICK_MS));
	if (rtt_token_take_for_net(sampler, ip, now))
		return true;
	metric_add(sampler->setup.metrics, EDGE_METRIC_CLIENT_RTT_SKIPPED, 1);
	return false;
}

void rtt_sampler_offer(struct rtt_sampler *sampler, const struct addr *client,
		       const struct conn_rtt *rtt, mono_t now)
{
	if (rtt_sampler_admit(sampler, addr_ip(client), now))
		rtt_sampler_record(sampler, client, rtt);
}

void rtt_sampler_add(struct rtt_sampler *sampler, struct conn *conn, mono_t now)
{
	const struct addr client = conn_remote_addr(conn);
	struct span ip = addr_ip(&client);
	struct conn_rtt rtt;

	if (ip.len == 0)
		return;
	conn_get_set_entry(conn)->sample_at_s =
		(mono_whole_seconds(now) + RTT_SAMPLER_INTERVAL_S) & INT32_MAX;
	if (rtt_sampler_admit(sampler, ip, now) && conn_rtt(conn, &rtt) == 0)
		rtt_sampler_record(sampler, &client, &rtt);
}

static void rtt_sampler_resample(struct rtt_sampler *sampler, struct conn *conn, mono_t now)
{
	const struct addr client = conn_remote_addr(conn);
	struct conn_set_entry *entry = conn_get_set_entry(conn);
	struct conn_rtt rtt;
	bool pinged = false;

	if (entry->sample_at_s == 0 || entry->sample_at_s > mono_whole_seconds(now) ||
	    !rtt_token_take(sampler, false, now))
		return;
	if (conn_rtt(conn, &rtt) == 0) {
		if (entry->is_pinged || rtt.idle_ms < STALE_MS)
			rtt_sampler_record(sampler, &client, &rtt);
		else
			pinged = conn_ping(conn);
	}
	entry->is_pinged = pinged;
	entry->sample_at_s =
		(mono_whole_seconds(now) + (pinged ? PING_WAIT_S : RTT_SAMPLER_INTERVAL_S)) &
		INT32_MAX;
}

static void on_rtt_sampler_tick(void *arg)
{
	struct rtt_sampler *sampler = OBJ_CAST(struct rtt_sampler, arg, RTT_SAMPLER_KIND);
	const struct conn_set *set = sampler->setup.conn_set;
	mono_t now = loop_now(sampler->setup.loop);

	for (uint32_t i = 0; i < CONNS_PER_TICK && i < set->n; i++) {
		sampler->scan_index = (sampler->scan_index + 1) % set->n;
		rtt_sampler_resample(sampler, set->conns[sampler->scan_index], now);
	}
	rtt_sampler_flush(sampler);
	if (set->n > 0)
		loop_timer_set(&sampler->tick, mono_add_ms(now, TICK_MS));
}

int rtt_sampler_new(const struct rtt_sampler_setup *setup, struct rtt_sampler **ret_sampler)
{
	struct rtt_sampler *sampler = OBJ_NEW(struct rtt_sampler, RTT_SAMPLER_KIND);

	if (!sampler)
		return err_new(-ENOMEM);
	sampler->setup = *setup;
	loop_timer_init(&sampler->tick, setup->loop, on_rtt_sampler_tick, sampler);
	*ret_sampler = sampler;
	return 0;
}

void rtt_sampler_free(struct rtt_sampler *sampler)
{
	if (!sampler)
		return;
	loop_timer_stop(&sampler->tick);
	OBJ_FREE(sampler);
}
