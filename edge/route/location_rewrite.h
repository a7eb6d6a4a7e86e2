/* SPDX-License-Identifier: Apache-2.0
 *
 * location_rewrite: an origin that is asked by another host or path than the client's sends clients
 * to its own: in its Location the way there is turned round. Pure.
 */
#pragma once

#include "core/base/arena.h"

struct turn_back {
	struct span scheme, authority; /* by which the client has asked; authority empty: no Host */
	struct span sent;              /* the authority that the origin got */
	struct span prefix;            /* of the client's paths */
	struct span instead;           /* what the origin got for it; .at NULL: the same */
};

/* The authority of an absolute http or https URL; empty for any other. */
struct span turn_back_authority(struct span location);
/* Where the URL begins in the value of a Refresh header, as in "5; url=/next". Its length if it has
 * none. */
size_t turn_back_refresh_url(struct span refresh);

/* The Location as the client is to read it: itself where it names somebody else, or what the client
 * would ask for already. .at NULL: no room. */
struct span turn_back(const struct turn_back *way, struct span location, struct arena *arena);
