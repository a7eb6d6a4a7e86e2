/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_result: the reader sorts the rows to find duplicates.
 */
#include "cluster/records/probe_result.h"

#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

int sights_pack(const struct sight *sights, size_t n, struct buf *out)
{
	Meridian__SightsNote note = MERIDIAN__SIGHTS_NOTE__INIT;
	CLEANUP(free_drop) Meridian__Sight *rows = calloc(n + 1, sizeof(*rows));
	CLEANUP(free_drop) Meridian__Sight **pointers = calloc(n + 1, sizeof(Meridian__Sight *));

	if (!rows || !pointers)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		meridian__sight__init(&rows[i]);
		rows[i].service = door_lend(span_str(sights[i].service));
		rows[i].region = door_lend(span_str(sights[i].region));
		rows[i].n_failed = sights[i].n_failed;
		pointers[i] = &rows[i];
	}
	note.sights = pointers;
	note.n_sights = n;
	return door_pack_note(&note.base, out);
}

static int compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	return a.len > 0 ? memcmp(a.data, b.data, a.len) : 0;
}

static int compare_rows(const void *a, const void *b)
{
	const Meridian__Sight *x = *(Meridian__Sight *const *)a, *y = *(Meridian__Sight *const *)b;
	int order = compare_bytes(x->service, y->service);

	return order != 0 ? order : compare_bytes(x->region, y->region);
}

static void tell(const Meridian__Sight *row, sight_fn fn, void *arg)
{
	char service[CONTENT_NAME_MAX + 1], region[VIEW_NAME_MAX];
	const struct sight sight = { .service = service,
				     .region = region,
				     .n_failed = MIN(row->n_failed, (uint32_t)SIGHT_MOST_FAILED) };

	if (door_read_text(row->service, service, sizeof(service)) &&
	    door_read_text(row->region, region, sizeof(region)))
		fn(&sight, arg);
}

void sights_read(struct span note, sight_fn fn, void *arg)
{
	CLEANUP(door_fini) struct door door;

	door_init(&door, NOTE_MAX_BYTES);
	if (note.len == 0 || note.len > NOTE_MAX_BYTES)
		return;
	Meridian__SightsNote *from =
		(void *)door_unpack(&door, &meridian__sights_note__descriptor, note);
	if (!from || from->n_sights == 0)
		return;
	qsort(from->sights, from->n_sights, sizeof(Meridian__Sight *), compare_rows);
	for (size_t i = 0; i < from->n_sights; i++) {
		if (i == 0 || compare_rows(&from->sights[i - 1], &from->sights[i]) != 0)
			tell(from->sights[i], fn, arg);
	}
}
