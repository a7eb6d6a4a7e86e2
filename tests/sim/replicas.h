/* SPDX-License-Identifier: Apache-2.0
 *
 * replicas: does for each host what daemon/rollout does around the shipped log_pull and
 * bundle_fetch. Records travel by gossip, and RPCs over links.h. A log is only its latest step.
 */
#pragma once

#include "sim.h"

struct replicas_progress {
	/* From the coordinator's change until the last running host had it; -1: not yet. */
	int64_t log_ms, bundle_ms;
	bool is_confirmed;      /* the coordinator has the last record of every running host */
	uint64_t n_chunk_bytes; /* sent by all hosts */
};

/* Every host, which must be running, publishes its first record. */
void replicas_open(struct world *world);
void replicas_close(struct world *world);
/* The coordinator adds a revision with a bundle of `n_bytes`, or a heartbeat if that is 0. Once. */
void replicas_publish(struct world *world, size_t coordinator, uint32_t n_bytes);
struct replicas_progress replicas_progress(struct world *world);
