/* SPDX-License-Identifier: Apache-2.0
 *
 * slices: assembles a large response from fixed-size byte ranges, each of which is cached, fetched
 * and collapsed separately.
 *
 * The slice in which the client's range starts is looked up first. It gives the total length and
 * the representation that all other slices must match. The next slice is prefetched while one is
 * sent. The state is in the exchange's arena, and lasts until the lookup ends or stops slicing.
 */
#pragma once

#include "edge/exchange/cache/lookup.h"
#include "edge/http/range.h"

struct slices;

/* Enables slicing once the URL's key is known, unless the response may not be stored. slices_step()
 * then replaces the usual lookup. Errors: -ENOBUFS. */
int slices_begin(struct exchange *x);
enum exchange_step slices_step(struct exchange *x);
/* Sends as much of the body as is available and the client takes. */
void slices_pump(struct exchange *x);
struct http_head *slices_head(const struct slices *slices);
/* Turns the head of one slice into the head of the whole response. */
void slices_make_full_head(struct slices *slices, struct http_head *head);
/* Selects the range to read; NULL: none for now. */
void slices_set_range(struct slices *slices, const struct range *range);
const struct cache_key *slices_url_key(const struct slices *slices);
/* An arena that is reset for each slice. */
struct arena *slices_arena(struct slices *slices);
void slices_fini(struct slices *slices); /* accepts NULL */

/* ---- calls from the fill ---- */

/* Adds Range, and copies the slice to the arena. There is no If-Range, because the origin would
 * then send the whole of a changed representation. One slice of it is enough to show the change. */
int fill_slice_request(const struct fill_slice *slice, struct arena *arena,
		       struct http_head *request, struct fill_slice *ret_slice);
/* Returns false if the response is neither the slice nor a response for the whole URL, which an
 * origin without ranges sends. For a slice, it sets the head's length. */
bool fill_slice_check(const struct fill_slice *slice, const struct cache_rules *rules,
		      int64_t now_s, struct http_head *head);
/* Records the representation that the URL's slices now belong to, or that there are no slices.
 * Variants differ from each other, so a response with Vary does not count as a change. */
void fill_slice_record(const struct fill_slice *slice, const struct cache_rules *rules,
		       int64_t now_s, const struct http_head *head, bool varies);
