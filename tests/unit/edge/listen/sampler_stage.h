/* SPDX-License-Identifier: Apache-2.0
 *
 * sampler_stage: a sampler, and one real connection that comes from wherever it is told to.
 */
#pragma once

#include "core/net/conn_priv.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/listen/rtt_sampler.h"

struct sampler_stage {
	struct rtt_sampler_setup setup;
	struct mailbox mailbox;
	struct conn_set crowd;
	struct rtt_sampler *sampler;
	struct conn *conn;
	int client_fd;
};

static inline void stage_on_open(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
}

static inline void stage_open(struct sampler_stage *stage, rtt_sampler_fn fn)
{
	static const struct conn_events events = { .on_open = stage_on_open };
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	socklen_t len = sizeof(at);
	CLEANUP(fd_drop) int fd = socket(AF_INET, SOCK_STREAM, 0);
	struct rtt_sampler_setup *setup = &stage->setup;

	*setup = (struct rtt_sampler_setup){ .conn_set = &stage->crowd,
					     .mailbox = &stage->mailbox,
					     .fn = fn };
	conn_set_init(&stage->crowd);
	rng_seed(&stage->crowd.rng, 1);
	MUST(loop_new("stage", &setup->loop) == 0 && edge_metrics_new(&setup->metrics) == 0);
	MUST(mailbox_open(&stage->mailbox, setup->loop) == 0 &&
	     rtt_sampler_new(setup, &stage->sampler) == 0);
	stage->client_fd = socket(AF_INET, SOCK_STREAM, 0);
	MUST(bind(fd, (void *)&at, len) == 0 && listen(fd, 1) == 0);
	MUST(getsockname(fd, (void *)&at, &len) == 0 &&
	     connect(stage->client_fd, (void *)&at, len) == 0);
	const struct addr from = addr_from_sockaddr((void *)&at, len);

	MUST(conn_accept(setup->loop, accept(fd, NULL, NULL), &from, NULL, &events, NULL,
			 &stage->conn) == 0);
	MUST(conn_track(stage->conn, &stage->crowd, NULL) == 0);
}

/* From the /24 of that number. */
static inline void stage_meet(struct sampler_stage *stage, uint32_t number, mono_t now)
{
	uint32_t ip = htonl(number << 8);

	memcpy(stage->conn->bytes + offsetof(struct sockaddr_in, sin_addr), &ip, sizeof(ip));
	rtt_sampler_add(stage->sampler, stage->conn, now);
}

static inline void stage_close(struct sampler_stage *stage)
{
	conn_close(stage->conn);
	close(stage->client_fd);
	rtt_sampler_free(stage->sampler);
	conn_set_fini(&stage->crowd);
	mailbox_close(&stage->mailbox);
	metric_block_free(stage->setup.metrics);
	loop_free(stage->setup.loop);
}
