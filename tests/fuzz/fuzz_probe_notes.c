/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: what GTMs ask to have looked at, and what members say they have seen.
 */
#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"
#include "core/base/obj.h"
#include "core/conf/status_set.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_ask(const struct probe_request *ask, void *arg)
{
	CLEANUP(buf_fini) struct buf again;

	(void)arg;
	buf_init(&again, GOSSIP_RECORD_MAX_BYTES);
	MUST(!strpbrk(ask->host, "/@:\r\n ") && ask->path[0] == '/' &&
	     !strpbrk(ask->path, "\r\n "));
	MUST(ask->interval_ms >= PROBE_MIN_MS && ask->timeout_ms >= PROBE_MIN_MS);
	(void)status_set_of(ask->statuses, ask->n_statuses);
	MUST(probe_requests_pack(ask, 1, &again) == 0);
}

static void on_result(const struct reach_result *result, void *arg)
{
	uint64_t *least_key = arg;

	MUST(result->key >= *least_key && reach_outcome_text(result->outcome));
	*least_key = result->key + 1;
}

static void on_target(const struct reach_target *target, void *arg)
{
	const struct reach_request *request = arg;

	MUST(addr_port(&target->addr) > 0 && target->region < request->n_regions);
	MUST(!target->check || target->check->interval_ms >= PROBE_MIN_MS);
}

static void read_reach_note(struct span bytes)
{
	CLEANUP(arena_fini) struct arena arena;
	const struct view nobody = { .n_members = 0 };
	struct reach_record note;
	uint64_t least_key = 0;

	arena_init(&arena, 32768);
	if (!reach_record_read(bytes, &arena, &note))
		return;
	reach_results_each(note.results, on_result, &least_key);
	const struct reach_request *request = reach_request_read(note.request, &arena);
	if (!request)
		return;
	struct reach_request copy = *request;
	(void)reach_targets_each(request, &nobody, 0, on_target, &copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(arena_fini) struct arena arena;

	arena_init(&arena, 16384); /* so that it runs out, too */
	probe_requests_read(span_of(data, size), &arena, on_ask, NULL);
	read_reach_note(span_of(data, size));
	return 0;
}
