/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_upgrade: keeps the memory cache of shared stores without a disk through a binary upgrade
 * (edge/cache/transfer.h). A failure only loses cached objects. Control thread.
 */
#pragma once

#include "core/event/loop_thread.h"
#include "edge/cache/transfer.h"

struct edge_control;

struct cache_upgrade {
	int from_fd, to_fd; /* the channels to the previous and the next process; -1: none */
	bool has_offered;   /* the starting process has the purge positions */
	struct loop_io io;
	size_t n_reads;
	/* These belong to the thread that has the mail: */
	struct mail mail;
	struct transfer_reader reader; /* owns `stores`, and a reference to each */
	struct buf in;
	int64_t now_s;
	bool has_more;
};

/* Early in the new process, so that the old one can keep purging. */
void cache_upgrade_connect(struct edge_control *control);
/* In the new process, before any purge, and before it joins the cluster. */
void cache_upgrade_receive(struct edge_control *control);
/* In the old process, when the new one connects, and when it serves. */
void cache_upgrade_offer(struct edge_control *control);
void cache_upgrade_commit(struct edge_control *control);
/* In an old process that stays for long. It blocks, and requests then bypass the moved stores. */
void cache_upgrade_transfer(struct edge_control *control);
/* After the workers are freed. If a new process serves, this blocks while it sends the cache. */
void cache_upgrade_finish(struct edge_control *control);
