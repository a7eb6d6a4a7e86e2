/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_slice: a drained edge has begun a sliced response, and a slice has since vanished from
 * disk. The fill requests that range from a rescue target before it tries the local origins. The
 * response has the other edge's header rules applied, so it must not be stored.
 */
#pragma once

#include "edge/exchange/cache/fill.h"

/* Returns where to send the fill, with the request in `arena`. A NULL pool: as usual. */
struct fetch_fallback rescue_slice_begin(struct exchange *x, const struct fill_slice *slice,
					 struct arena *arena);
/* Is the response this slice, of the same representation? It then loses its Vary header. */
bool rescue_slice_accept(const struct fill_slice *slice, struct http_head *head);
