/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_sampler: asks the kernel how far one worker's clients are: when a connection opens, and now
 * and then while it lasts. Requests pay nothing for it. docs/internals/steering.md. The worker's
 * thread.
 */
#pragma once

#include "cluster/latency/rtt_digest.h"
#include "core/event/mailbox.h"
#include "core/metrics/metrics.h"
#include "core/net/conn.h"

enum {
	SAMPLER_PER_S = 250,  /* times that the kernel is asked, and at once after a pause */
	SAMPLER_AGAIN_S = 30, /* for one connection, at the soonest */
};

typedef void (*sampler_fn)(const struct rtt_sample *samples, size_t n, void *arg);

struct sampler_setup { /* all borrowed */
	struct loop *loop;
	struct crowd *crowd;
	struct metric_block *metrics; /* of edge/http/edge_metrics.h */
	struct mailbox *mailbox;      /* in whose thread `fn` gets samples, within a second */
	sampler_fn fn;
	void *arg;
};

struct sampler;

/* Errors: -ENOMEM. */
int sampler_new(const struct sampler_setup *setup, struct sampler **ret_sampler);
void sampler_free(struct sampler *sampler); /* NULL is fine */

/* A conn of the crowd has opened, and the other end of its TCP is the client himself. */
void sampler_meet(struct sampler *sampler, struct conn *conn, mono_t now);
/* What counts as the length of the path. */
uint32_t sampler_path_us(const struct conn_rtt *rtt);
