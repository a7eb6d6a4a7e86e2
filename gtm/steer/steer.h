/* SPDX-License-Identifier: Apache-2.0
 *
 * steer: which region, and there which edge, a client is sent to.
 *
 * A steer table is an immutable snapshot: it is built on the control thread from each new course
 * (gtm/policy), and handed to each worker. It has the answers ready as wire images, so a choice is:
 * one longest-prefix match for the ranking of regions, a walk over it to the first that is up and
 * admits the client, a hash of the prefix for the edge inside.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/policy/decision.h"
#include "gtm/steer/static_routes.h"
#include "gtm/zone/zone.h"

struct steer_table;

/* A reference is taken. `before` only saves work, and may be NULL. Errors: -ENOMEM. */
int steer_table_new(struct course *course, const struct steer_table *before,
		    struct steer_table **ret_table);
/* That of a GTM which has seen nothing but this view, or none (NULL). Errors: -ENOMEM. */
int steer_table_first(const struct steer_conf *conf, struct view *view,
		      struct steer_table **ret_table);
struct snapshot *steer_table_snapshot(struct steer_table *table);

/* Is the i-th region of a weighted name the first choice of any client? */
bool steer_weight_has_clients(const struct steer_conf *conf, const struct steer_name_conf *name,
			      size_t i);

/* Who signs what a table answers (DNSSEC). What is handed out lives as long as `keeper`. Errors of
 * both: -ENOMEM, -EIO. */
struct steer_signer {
	/* The signatures of a set that the name may answer with; NULL: its zone is not signed. */
	int (*sign)(const void *arg, size_t name, const struct rr_image *const *records, size_t n,
		    const struct rr_image **ret_signatures);
	/* Who denies an address type that some region lacks today, where the zone says that the
	 * name may have it; NULL: the zone's own denial is right. */
	int (*deny)(const void *arg, size_t name, bool lacks_a, bool lacks_aaaa,
		    const struct zone_node **ret_denier);
	const void *arg;
	struct snapshot *keeper; /* the table takes a reference */
};
/* Before anybody else sees the table. */
int steer_table_sign(struct steer_table *table, const struct steer_signer *signer);

enum steer_outcome {
	STEER_CHOSEN = 0,  /* images, may be none: NODATA for this type */
	STEER_NOTHING = 1, /* nothing known and no fallback: SERVFAIL with an EDE */
};
struct steer_answer {
	const struct rr_image *images[STEER_MAX_ANSWERS]; /* borrowed from the table */
	size_t n_images;
	const struct rr_image *signatures; /* of them all; NULL: the zone is not signed */
	const struct zone_node *denier;    /* without images; NULL: the zone's own */
	uint32_t ttl_s; /* limits a NODATA too; UINT32_MAX if the name can never have the type */
	uint8_t scope_bits; /* ECS scope, in the family's own counting (RFC 7871 7.2.1) */
	int region; /* index in the configuration; their number: all of them; -1: fallback */
};
/* Does steering answer for that type? */
bool steer_has_type(const struct steer_table *table, size_t name, uint16_t type);
/* For a type that it has. Any worker; no lock, no allocation. */
int steer_choose(const struct steer_table *table, size_t name, uint16_t type,
		 const struct client_net *client, struct steer_answer *ret_answer);

/* Logs what changed from one table to the next: a region that went down or came up for a name, an
 * address that was claimed and is not allowed, fail open. `old` may be NULL. */
void steer_table_log_changes(const struct steer_table *old_table,
			     const struct steer_table *new_table);

/* The same choice, told step by step with its numbers, for `meridianctl explain`. `survey`: that
 * its map was made from, or NULL. Owned by the caller. */
json_t *steer_explain(const struct steer_table *table, size_t name, const struct client_net *client,
		      const struct survey *survey, mono_t now);
/* Regions and services as this GTM sees them, for /status. */
json_t *steer_to_json(const struct steer_table *table);
