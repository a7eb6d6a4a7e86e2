/* SPDX-License-Identifier: Apache-2.0
 *
 * token_table: a GTM's join tokens, as a JSON object by the hash of the secret. GTMs gossip their
 * tables and keep the union. A revoked token stays in it until it expires, so that a GTM that was
 * down cannot bring it back. Control thread only.
 */
#pragma once

#include "cluster/identity/join_token.h"
#include "daemon/feature/feature.h"

struct token_scope {
	const char *role;
	const char *regions; /* separated by commas */
	json_int_t expires_s, forget_after_s;
	int is_revoked;
};
/* The strings point into `entry`. False: it is NULL or malformed. */
bool token_scope_read(json_t *entry, struct token_scope *ret_scope);

struct token_table {
	const struct feature_env *env;
	json_t *tokens;
	uint64_t records_hash; /* of the other GTMs' records, when they were last merged */
};

/* enrol.c: adds the route through which a new host gets its identity. Errors: -ENOMEM. */
int enrol_add_route(struct token_table *table);
