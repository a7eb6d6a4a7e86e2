/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_overlay: a linked list, because there are few RRsets and only TXT queries walk it.
 */
#include "gtm/answer/answer_overlay.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/wire.h"

enum { MAX_BYTES = 4 << 20 };

static void overlay_free(struct snapshot *snapshot)
{
	struct overlay *overlay = CONTAINER_OF(snapshot, struct overlay, snapshot);

	snapshot_unref(zone_set_snapshot(overlay->zones));
	snapshot_unref(sig_cache_snapshot(overlay->sigs));
	arena_fini(&overlay->memory);
	free(overlay);
}

int overlay_new(struct zone_set *zones, int64_t now_s, struct overlay **ret_overlay)
{
	CLEANUP(free_drop) struct overlay *overlay = calloc(1, sizeof(*overlay));

	if (!overlay || sig_cache_new(now_s, &overlay->sigs) < 0)
		return err_new(-ENOMEM);
	snapshot_init(&overlay->snapshot, overlay_free);
	overlay->zones = zone_set_of(snapshot_ref(zone_set_snapshot(zones)));
	arena_init(&overlay->memory, MAX_BYTES);
	*ret_overlay = TAKE(overlay);
	return 0;
}

void overlay_unref(struct overlay *overlay)
{
	if (overlay)
		snapshot_unref(&overlay->snapshot);
}

struct overlay_set *overlay_find(const struct overlay *overlay, const struct rrset_wire *original)
{
	struct overlay_set *set = original->type == DNS_TYPE_TXT ? overlay->sets : NULL;

	while (set && set->original != original)
		set = set->next;
	return set;
}

/* Ignores a duplicate. */
static int overlay_add_record(struct overlay *overlay, struct overlay_set *set, struct span rdata)
{
	size_t len = WIRE_RECORD_HEAD + rdata.len;

	for (size_t i = 0; i < set->n_records; i++) {
		if (span_eq(rrset_record_data(set->records[i]->bytes), rdata))
			return 0;
	}
	if (set->n_records == ARRAY_LEN(set->records))
		return err_new(-ENOSPC);
	struct rrset_wire *record =
		arena_take(&overlay->memory, sizeof(*record) + rrset_align(len));
	if (!record)
		return err_new(-ENOMEM);
	*record = (struct rrset_wire){ .type = DNS_TYPE_TXT, .n_records = 1, .len = (uint16_t)len };
	wire_put_head(record->bytes, DNS_TYPE_TXT, rrset_ttl_s(set->original), rdata.len);
	memcpy(record->bytes + WIRE_RECORD_HEAD, rdata.at, rdata.len);
	set->records[set->n_records++] = record;
	return 0;
}

static int overlay_copy_originals(struct overlay *overlay, struct overlay_set *set)
{
	const uint8_t *record = set->original->bytes;
	int r = 0;

	for (size_t i = 0; r == 0 && i < set->original->n_records; i++) {
		struct span rdata = rrset_record_data(record);
		r = overlay_add_record(overlay, set, rdata);
		record = rdata.at + rdata.len;
	}
	return err_pass(r);
}

int overlay_add_text(struct overlay *overlay, const struct sig_owner *owner,
		     const struct rrset_wire *original, struct span text)
{
	struct overlay_set *set = overlay_find(overlay, original);
	struct overlay_set grown =
		set ? *set : (struct overlay_set){ .original = original, .next = overlay->sets };
	uint8_t rdata[1 + UINT8_MAX] = { (uint8_t)text.len };

	MUST(original->type == DNS_TYPE_TXT && text.len > 0 && text.len <= UINT8_MAX);
	memcpy(rdata + 1, text.at, text.len);
	int r = set ? 0 : overlay_copy_originals(overlay, &grown);
	if (r == 0)
		r = overlay_add_record(overlay, &grown, span_of(rdata, 1 + text.len));
	if (r == 0 && owner->signer)
		r = sig_cache_rrset(overlay->sigs, owner, grown.records, grown.n_records,
				    &grown.signatures);
	if (r < 0)
		return err_pass(r);
	if (!set) {
		set = ARENA_NEW(&overlay->memory, struct overlay_set);
		if (!set)
			return err_new(-ENOMEM);
		overlay->sets = set;
	}
	*set = grown;
	return 0;
}
