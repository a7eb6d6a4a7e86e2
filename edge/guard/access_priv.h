/* SPDX-License-Identifier: Apache-2.0
 *
 * access_priv: rules of access as access_build.c makes them and access.c asks them.
 */
#pragma once

#include "core/base/prefix_set.h"
#include "core/geo/country_map.h"
#include "edge/guard/client_list.h"
#include "edge/guard/rule.h"

enum { FINGERPRINT_BYTES = 64 }; /* in hex */

struct access_entry {
	const struct access_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct prefix_set *clients; /* owned; NULL: none configured */
	struct kept **lists;        /* owned; conf->n_lists references */
	country_code *countries;    /* owned */
	struct match_conf match_conf;
	struct match *match; /* owned; matches the headers; NULL: none configured */
	char (*fingerprints)[FINGERPRINT_BYTES + 1]; /* owned; lower case */
	_Atomic uint32_t n_held;                     /* requests in the tarpit */
};

struct access {
	struct guard_rule rule;
	const struct country_map *countries; /* borrowed; NULL: no rule uses countries */
	size_t n;
	struct access_entry entries[];
};

extern const struct guard_kind access_kind;

void access_free(struct guard_rule *rule);
