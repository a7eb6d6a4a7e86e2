/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_table: the stored facts of one member, by key. The higher (generation, version) wins. The
 * first fact of a new generation, which means that the owner restarted, removes all older facts.
 * The caller verifies the owner's signature. A removed fact also leaves its broadcast queue. One
 * thread at a time.
 */
#pragma once

#include "cluster/swim/broadcast_queue.h"
#include "cluster/swim/message.h"

struct fact {
	struct swim_fact record; /* record.bytes points to `bytes` */
	uint8_t *bytes;          /* owned */
	uint64_t hash;           /* of its key and bytes; valid only in this process */
	uint32_t sync_stamp;     /* for anti_entropy.c */
	struct broadcast item;
};

struct facts {
	struct fact **all; /* owned, sorted by key */
	size_t n;
	size_t n_bytes; /* the sum of their payloads */
	uint64_t hash;  /* the sum of their hashes */
	uint64_t generation;
};

/* Orders by (generation, version). Returns a value below, at or above zero. */
int fact_compare(const struct swim_fact *a, const struct swim_fact *b);
/* Also compares signatures, because two processes of one owner may have used the same numbers. */
bool fact_same(const struct swim_fact *a, const struct swim_fact *b);

void facts_fini(struct facts *facts);
struct fact *facts_find(const struct facts *facts, uint32_t key);
/* Borrowed until the fact changes. Empty: there is no such fact. */
struct span facts_bytes(const struct facts *facts, uint32_t key);

enum facts_outcome {
	FACTS_NEW = 0,  /* newer than the stored fact */
	FACTS_OLD = 1,  /* this or a newer one is stored */
	FACTS_FULL = 2, /* the table has SWIM_MAX_FACTS keys */
};
/* Predicts the outcome of facts_put(), so that an old fact costs no signature check. */
enum facts_outcome facts_classify(const struct facts *facts, const struct swim_fact *record);
/* Stores a copy and returns an enum facts_outcome. FACTS_NEW sets *ret_fact, whose address is
 * stable for the key within a generation. Errors: -ENOMEM. */
int facts_put(struct facts *facts, const struct swim_fact *record, struct fact **ret_fact);
