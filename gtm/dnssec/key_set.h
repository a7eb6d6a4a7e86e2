/* SPDX-License-Identifier: Apache-2.0
 *
 * key_set: all DNSSEC keys of one zone, as GTMs store, exchange and merge them. Any thread.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/dnssec/dnskey_file_read.h"

enum { KEY_SET_MAX_BYTES = 96 << 10 }; /* as JSON */

struct key_set {
	int64_t generation; /* rises with each rollover step; 0 before the first */
	struct dnskeys keys;
};

int key_set_init(struct key_set *set);  /* Errors: -ENOMEM. */
void key_set_fini(struct key_set *set); /* a zeroed set is fine */
/* Makes the set outrank all that exist so far. */
void key_set_advance(struct key_set *set, int64_t now_s);
/* Marks the publications and activations that the last rollover step proves, so that a clock that
 * is set back cannot withdraw a key in use. Call before key_roles_assign(). */
void key_set_mark_past(struct key_set *set);
/* True for generated first keys that not all GTMs have confirmed. No DS was offered for them. */
bool key_set_is_tentative(const struct key_set *set);
/* False until the first DS record is offered, so the parent cannot depend on these keys yet. */
bool key_set_has_offered_ds(const struct key_set *set, int64_t now_s);

/* The order of the two sets does not matter. The later generation wins, and equal generations are
 * united. Tentative keys lose against all others, and against older tentative ones. `other` can
 * only be freed afterwards. Errors: -ENOSPC (too many keys, or two with one tag). */
int key_set_merge(struct key_set *set, struct key_set *other);

/* Equal for sets that need no merge. 0: there is no private key. */
int64_t key_set_digest(const struct key_set *set);
/* Equal for servers that have the same keys, times, roles and `has_other_signer`. Never 0. */
int64_t key_set_served_digest(const struct dnskeys *keys);

/* The result has the private keys. NULL: out of memory. */
json_t *key_set_to_json(const struct key_set *set, struct span zone);
/* Free the set in any case. Errors: -ENOMEM; -EINVAL, with a line in `errors`. */
int key_set_from_json(const json_t *json, struct span zone, struct buf *errors,
		      struct key_set *ret_set);
