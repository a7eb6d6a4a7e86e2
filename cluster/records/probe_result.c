/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_result: the reader sorts the rows to find duplicates.
 */
#include "cluster/records/probe_result.h"

#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

int probe_results_pack(const struct probe_result *results, size_t n, struct buf *out)
{
	Meridian__SightsNote record = MERIDIAN__SIGHTS_NOTE__INIT;
	CLEANUP(free_drop) Meridian__Sight *rows = calloc(n + 1, sizeof(*rows));
	CLEANUP(free_drop) Meridian__Sight **pointers = calloc(n + 1, sizeof(Meridian__Sight *));

	if (!rows || !pointers)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		meridian__sight__init(&rows[i]);
		rows[i].service = pb_borrow(span_str(results[i].service));
		rows[i].region = pb_borrow(span_str(results[i].region));
		rows[i].n_failed = results[i].n_failed;
		pointers[i] = &rows[i];
	}
	record.sights = pointers;
	record.n_sights = n;
	return pb_pack_record(&record.base, out);
}

static int compare_pb_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	return a.len > 0 ? memcmp(a.data, b.data, a.len) : 0;
}

static int compare_probe_rows(const void *a, const void *b)
{
	const Meridian__Sight *x = *(Meridian__Sight *const *)a, *y = *(Meridian__Sight *const *)b;
	int order = compare_pb_bytes(x->service, y->service);

	return order != 0 ? order : compare_pb_bytes(x->region, y->region);
}

static void emit_probe_result(const Meridian__Sight *row, probe_result_fn fn, void *arg)
{
	char service[FACT_NAME_MAX + 1], region[VIEW_NAME_MAX];
	const struct probe_result result = { .service = service,
					     .region = region,
					     .n_failed = MIN(row->n_failed,
							     (uint32_t)PROBE_MAX_FAILED) };

	if (pb_read_text(row->service, service, sizeof(service)) &&
	    pb_read_text(row->region, region, sizeof(region)))
		fn(&result, arg);
}

void probe_results_read(struct span record, probe_result_fn fn, void *arg)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, GOSSIP_RECORD_MAX_BYTES);
	if (record.len == 0 || record.len > GOSSIP_RECORD_MAX_BYTES)
		return;
	Meridian__SightsNote *from =
		(void *)pb_unpack(&decoder, &meridian__sights_note__descriptor, record);
	if (!from || from->n_sights == 0)
		return;
	qsort(from->sights, from->n_sights, sizeof(Meridian__Sight *), compare_probe_rows);
	for (size_t i = 0; i < from->n_sights; i++) {
		if (i == 0 || compare_probe_rows(&from->sights[i - 1], &from->sights[i]) != 0)
			emit_probe_result(from->sights[i], fn, arg);
	}
}
