/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_sampler: reads the round-trip time of one worker's clients from the kernel, when a connection
 * opens and periodically afterwards. It also reports which networks are active, and their
 * packet loss. See docs/internals/steering.md.
 * Only the worker's thread uses it.
 */
#pragma once

#include "cluster/latency/rtt_digest_codec.h"
#include "core/event/mailbox.h"
#include "core/metrics/metrics.h"
#include "core/net/conn.h"

enum {
	RTT_SAMPLER_PER_S = 250,     /* rate and burst of TCP_INFO calls */
	RTT_SAMPLER_INTERVAL_S = 30, /* the minimum interval for one connection */
};

typedef void (*rtt_sampler_fn)(const struct rtt_sample *samples, size_t n, void *arg);

struct rtt_sampler_setup { /* all borrowed */
	struct loop *loop;
	struct conn_set *conn_set;
	struct metric_block *metrics; /* of edge/http/edge_metrics_list.h */
	struct mailbox *mailbox;      /* `fn` gets the samples on its thread, within a second */
	rtt_sampler_fn fn;
	void *arg;
};

struct rtt_sampler;

/* Errors: -ENOMEM. */
int rtt_sampler_new(const struct rtt_sampler_setup *setup, struct rtt_sampler **ret_sampler);
void rtt_sampler_free(struct rtt_sampler *sampler); /* NULL is fine */

/* Starts sampling a newly opened conn of the set. Its TCP peer must be the client, not a proxy. */
void rtt_sampler_add(struct rtt_sampler *sampler, struct conn *conn, mono_t now);
/* Reports only the activity of such a conn, whose TCP peer may be a proxy. */
void rtt_sampler_watch(struct rtt_sampler *sampler, struct conn *conn, mono_t now);
/* Reports the activity of a QUIC connection. */
void rtt_sampler_offer_loss(struct rtt_sampler *sampler, const struct addr *client,
			    enum loss_sample loss, mono_t now);
/* Records an RTT that QUIC has measured, within the same limit. */
void rtt_sampler_offer(struct rtt_sampler *sampler, const struct addr *client,
		       const struct conn_rtt *rtt, mono_t now);
/* Estimates the network path's RTT. */
uint32_t rtt_sampler_path_us(const struct conn_rtt *rtt);
