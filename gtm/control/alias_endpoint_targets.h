/* SPDX-License-Identifier: Apache-2.0
 *
 * alias_endpoint_targets: keeps the host-name targets resolved, saves them, and builds the answers
 * of ALIAS records. Control thread.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/resolve/target_refresh_cache.h"

struct alias_table;
struct gtm_config;
struct gtm_targets;
struct zone_set;
struct metric_scrape;
struct steer_table;

struct gtm_targets_setup {
	struct loop *loop;
	struct gtm_config *const *config; /* the program's variable */
	/* Steers with the new targets. `aliases_are_stale`: gtm_targets_aliases() is due. */
	void (*on_change)(bool aliases_are_stale, void *arg);
	void *arg;
};

/* Loads targets.json. Call it before the first table is published. Errors: -ENOMEM. */
int gtm_targets_open(const struct gtm_targets_setup *setup, struct gtm_targets **ret_targets);
void gtm_targets_close(struct gtm_targets *targets);

/* The targets of the current configuration and zones. Borrowed; NULL: none. The pointer changes
 * only with the content, and on_change() runs soon after each change. */
struct target_set *gtm_targets_served(struct gtm_targets *targets);
struct target_cache *gtm_targets_cache(struct gtm_targets *targets); /* borrowed */
/* The targets of any configuration, from the answers in `cache`, on that cache's thread. The caller
 * releases the set, also after -ENOMEM. */
int gtm_targets_list(struct target_cache *cache, const struct gtm_config *config,
		     const struct zone_set *zones, struct target_set **ret_set);
/* The answers for the current zones and `steer`, which was decided with the targets `steered`: a
 * reference, or NULL. Errors: -ENOMEM, -EIO. */
int gtm_targets_aliases(struct gtm_targets *targets, const struct steer_table *steer,
			const struct target_set *steered, struct alias_table **ret_aliases);

json_t *gtm_targets_json(const struct gtm_targets *targets); /* owned by the caller */
void gtm_targets_write_metrics(const struct gtm_targets *targets, struct metric_scrape *sheet);
