/* SPDX-License-Identifier: Apache-2.0
 *
 * address_health_status: a GTM's per-address probe state: the request that it publishes, the
 * addresses that fail, their metrics, and the state file. The control thread.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/policy/address_removal.h"

struct address_health;

/* Loads the state file at `path`, which may be NULL. Errors: -ENOMEM. */
int address_health_new(const char *path, mono_t now, struct address_health **ret_health);
void address_health_free(struct address_health *health); /* NULL is fine */

/* `gtm` and `targets` are borrowed for the call. Errors: -ENOMEM. */
int address_health_configure(struct address_health *health, const struct gtm_conf *gtm,
			     const struct target_set *targets);
/* For prober_set_request(); borrowed until the next configuration. */
struct span address_health_request(const struct address_health *health);
/* As address_removal_update(). */
int address_health_update(struct address_health *health, const struct view *view, mono_t now);
const struct address_summary *address_health_summary(const struct address_health *health);
/* Writes the state file if its content has changed. An error is logged. */
void address_health_save(struct address_health *health, const char *path);

/* For /status: the number of addresses in each state, and those that fail. Owned by the caller. */
json_t *address_health_to_json(const struct address_health *health);
/* Appends a message for each of the first failing addresses to `object`'s array "warnings". */
void address_health_warn(const struct unreachable *set, json_t *object);
