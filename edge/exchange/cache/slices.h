/* SPDX-License-Identifier: Apache-2.0
 *
 * slices: an exchange whose answer is put together from parts of one size, each of which is stored,
 * fetched and waited for by itself, as a response of its own would be.
 *
 * One slice is looked for first: the one where the client's range begins. It says how long the
 * whole is, and of which representation: all others must be of the same. While one is sent the
 * next is fetched. In the exchange's arena; it stands as long as the lookup, or until the exchange
 * goes another way.
 */
#pragma once

#include "edge/exchange/cache/lookup.h"
#include "edge/http/range.h"

struct slices;

/* On a route that fetches in slices, once the URL's key is known: slices_step() takes the place of
 * step_lookup(), unless the request is not for that. Errors: -ENOBUFS. */
int slices_begin(struct exchange *x);
enum exchange_step slices_step(struct exchange *x);
/* Head and body, as far as there is room and slices are there; again when more is. */
void slices_pump(struct exchange *x);
/* The head to be sent. */
struct http_head *slices_head(const struct slices *slices);
/* The head of one of the slices becomes that of the whole. */
void slices_widen(struct slices *slices, struct http_head *head);
/* What is to be read; NULL: nothing, for now. */
void slices_run(struct slices *slices, const struct range *range);
/* For what does not outlast the look for one slice. */
struct arena *slices_arena(struct slices *slices);
void slices_fini(struct slices *slices); /* NULL is fine */
