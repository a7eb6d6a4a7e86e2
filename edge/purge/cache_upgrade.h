/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_upgrade: keeps the memory cache of shared stores without a disk through a binary upgrade
 * (edge/cache/transfer.h). A failure only loses cached objects. Control thread.
 */
#pragma once

#include "edge/purge/upgrade_link.h"

/* NULL: out of memory. */
struct cache_upgrade *cache_upgrade_new(const struct edge_env *env, struct upgrade_link *link);
/* Early in the new process, so that the old one can keep purging. */
void cache_upgrade_connect(struct cache_upgrade *upgrade);
/* In the new process, before any purge, and before it joins the cluster. */
void cache_upgrade_receive(struct cache_upgrade *upgrade);
/* In the old process, when the new one connects, and when it serves. */
void cache_upgrade_offer(struct cache_upgrade *upgrade, const struct purge_sources *positions);
void cache_upgrade_commit(struct cache_upgrade *upgrade);
/* In an old process that stays for long. It blocks, and requests then bypass the moved stores. */
void cache_upgrade_transfer(struct cache_upgrade *upgrade);
/* After the workers are freed. It first sends the cache to a new process. Accepts NULL. */
void cache_upgrade_free(struct cache_upgrade *upgrade);
