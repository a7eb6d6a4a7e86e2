/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: what GTMs ask to have looked at, and what members say they have seen.
 */
#include "cluster/notes/asks.h"
#include "cluster/notes/sights.h"
#include "core/net/status_set.h"
#include "core/obj.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_ask(const struct ask *ask, void *arg)
{
	CLEANUP(buf_fini) struct buf again;

	(void)arg;
	buf_init(&again, NOTE_MAX_BYTES);
	MUST(!strpbrk(ask->host, "/@:\r\n ") && ask->path[0] == '/' &&
	     !strpbrk(ask->path, "\r\n "));
	MUST(ask->interval_ms >= ASK_MIN_MS && ask->timeout_ms >= ASK_MIN_MS);
	for (size_t i = 0; i < ask->n_targets; i++)
		MUST(ask->targets[i]->n_addresses > 0);
	(void)status_set_of(ask->statuses, ask->n_statuses);
	MUST(asks_pack(ask, 1, &again) == 0);
}

static void on_sight(const struct sight *sight, void *arg)
{
	(void)arg;
	MUST(sight->n_failed <= SIGHT_MOST_FAILED && strlen(sight->region) < VIEW_NAME_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(arena_fini) struct arena arena;

	arena_init(&arena, 16384); /* so that it runs out, too */
	asks_read(span_of(data, size), &arena, on_ask, NULL);
	sights_read(span_of(data, size), on_sight, NULL);
	return 0;
}
