/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_removed_origin: keeps requests from waiting for a fill whose origin has been removed. No new
 * request joins such a fill, and its response is not stored. The origin may still finish it, unless
 * it stays silent. Only an undo fails the fill early: otherwise the origin is probably just slow.
 *
 * Some host names rotate through working addresses every few seconds. A fill from such an address
 * stays shared, and moves at most once.
 */
#include "edge/exchange/cache/fill_priv.h"

enum {
	CHECK_MS = 500,
	MOVE_MS = 2000,    /* of silence, before another origin gets the request */
	TIMEOUT_MS = 8000, /* of silence, if the request cannot move */
};

void fill_check_origin(void *arg)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);
	mono_t now = loop_now(fill->ctx->loop);

	if (!fill->inflight)
		return;
	bool is_reverted = fill->config != fill->ctx->config && fill->ctx->config->is_revert;
	if (is_reverted && !fill->filling) { /* it may have begun after the purge of an undo */
		fill->is_superseded = true;
		(void)inflight_supersede(fill->inflight);
	}
	enum origin_listing listing = fetch_origin_listing(fill->fetch);
	/* In an older configuration, a retry or the queue may yet lead to a removed origin. */
	if (listing != ORIGIN_LISTED || (fill->config != fill->ctx->config && !fill->filling))
		loop_timer_set(&fill->origin_timer, mono_add_ms(now, CHECK_MS));
	if (listing == ORIGIN_LISTED) {
		fill->silent_since = MONO_NEVER;
		return;
	}
	bool is_removed = listing == ORIGIN_UNLISTED;
	fill->is_superseded |= is_removed;
	bool is_wanted = !is_removed || inflight_supersede(fill->inflight);
	bool is_held_back = fill->is_paused || (fill->filling && slab_is_scarce(fill->ctx->slab));
	fill->silent_since = is_held_back ? now : mono_min(fill->silent_since, now);
	int64_t silent_ms = mono_diff_ms(now, fill->silent_since);
	bool is_undone = is_removed && is_reverted;
	if (is_wanted && silent_ms >= MOVE_MS && (is_removed || !fill->has_moved) &&
	    fetch_move_try(fill->fetch)) {
		fill->has_moved = true;
		fill->silent_since = MONO_NEVER;
	} else if (!is_wanted || (is_undone && silent_ms >= TIMEOUT_MS)) {
		fill_time_out(fill);
	}
}

void fill_check_origins(struct worker_context *ctx)
{
	struct fill *fill;

	LIST_FOREACH (fill, &ctx->fills, link) /* a deferred task frees those that end */
		fill_check_origin(fill);
}
