/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_record: encodes and decodes region probe requests and results. Most services share
 * their edges and CAs, so the request record stores these once, in tables, and each request refers
 * to them by index.
 */
#include "cluster/records/region_probe_record.h"

#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/status_set.h"
#include "proto/cluster.pb-c.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum { SCRATCH_BYTES = 1024 * 1024 };

bool probe_host_ok(const char *host)
{
	size_t len = strspn(host, LETTERS_AND_DIGITS "-._");

	return len > 0 && len <= PROBE_MAX_HOST_BYTES && !host[len];
}

/* RFC 3986 3.3, 3.4 */
bool probe_path_ok(const char *path)
{
	size_t len = strspn(path, LETTERS_AND_DIGITS "-._~%!$&'()*+,;=:@/?");

	return path[0] == '/' && len <= PROBE_MAX_PATH_BYTES && !path[len];
}

/* ---- encoding requests ---- */

static bool is_same_probe_target(const Meridian__AskTarget *packed,
				 const struct probe_target *target)
{
	bool same = packed->n_addresses == target->n_addresses &&
		    span_eq(pb_span(&packed->region), span_str(target->region));

	for (size_t i = 0; same && i < target->n_addresses; i++)
		same = span_eq(pb_span(&packed->addresses[i]), addr_ip(&target->addresses[i]));
	return same;
}

static bool encode_probe_target(struct pb_decoder *decoder, const struct probe_target *target,
				Meridian__AsksNote *record, Meridian__Ask *request)
{
	uint32_t at = 0;

	while (at < record->n_targets && !is_same_probe_target(record->targets[at], target))
		at++;
	request->targets[request->n_targets++] = at;
	if (at < record->n_targets)
		return true;
	Meridian__AskTarget *to = pb_alloc(decoder, 1, sizeof(*to));
	ProtobufCBinaryData *addresses = pb_alloc(decoder, target->n_addresses, sizeof(*addresses));
	if (!to || !addresses)
		return false;
	meridian__ask_target__init(to);
	to->region = pb_borrow(span_str(target->region));
	to->addresses = addresses;
	for (size_t i = 0; i < target->n_addresses; i++)
		addresses[to->n_addresses++] = pb_borrow(addr_ip(&target->addresses[i]));
	record->targets[record->n_targets++] = to;
	return true;
}

static uint32_t intern_probe_ca(struct span pem, Meridian__AsksNote *record)
{
	uint32_t at = 0;

	while (at < record->n_authorities && !span_eq(pb_span(&record->authorities[at]), pem))
		at++;
	if (at == record->n_authorities)
		record->authorities[record->n_authorities++] = pb_borrow(pem);
	return at;
}

static bool encode_probe_request(struct pb_decoder *decoder, const struct probe_request *request,
				 Meridian__AsksNote *record)
{
	Meridian__Ask *to = pb_alloc(decoder, 1, sizeof(*to));

	MUST(request->n_targets <= PROBE_MAX_TARGETS);
	if (!to)
		return false;
	meridian__ask__init(to);
	record->asks[record->n_asks++] = to;
	to->service = pb_borrow(span_str(request->service));
	to->host = pb_borrow(span_str(request->host));
	to->path = pb_borrow(span_str(request->path));
	to->port = request->port;
	to->tls = request->tls;
	to->verify = request->verify;
	to->authorities = intern_probe_ca(request->ca_pem, record);
	to->interval_ms = request->interval_ms;
	to->timeout_ms = request->timeout_ms;
	to->n_vantage_points = request->n_vantage_points;
	to->statuses = pb_alloc(decoder, request->n_statuses, sizeof(*to->statuses));
	to->targets = pb_alloc(decoder, request->n_targets, sizeof(*to->targets));

	bool ok = to->statuses && to->targets;
	for (size_t i = 0; ok && i < request->n_statuses; i++)
		to->statuses[to->n_statuses++] = pb_borrow(span_str(request->statuses[i]));
	for (size_t i = 0; ok && i < request->n_targets; i++)
		ok = encode_probe_target(decoder, request->targets[i], record, to);
	return ok;
}

int probe_requests_pack(const struct probe_request *requests, size_t n, struct buf *out)
{
	Meridian__AsksNote record = MERIDIAN__ASKS_NOTE__INIT;
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, SCRATCH_BYTES);
	record.asks = pb_alloc(&decoder, n, sizeof(Meridian__Ask *));
	record.targets = pb_alloc(&decoder, n, PROBE_MAX_TARGETS * sizeof(Meridian__AskTarget *));
	record.authorities = pb_alloc(&decoder, n, sizeof(*record.authorities));

	bool ok = record.asks && record.targets && record.authorities;
	for (size_t i = 0; ok && i < n; i++)
		ok = encode_probe_request(&decoder, &requests[i], &record);
	return ok ? pb_pack_record(&record.base, out) : err_new(-ENOMEM);
}

/* ---- decoding requests ---- */

/* The record's tables. Their entries live in the arena. */
struct request_tables {
	const struct probe_target **targets; /* a NULL entry is an invalid target */
	struct span *cas;
	size_t n_targets, n_cas;
};

static const struct probe_target *decode_probe_target(const Meridian__AskTarget *from,
						      struct arena *arena)
{
	if (from->n_addresses == 0 || from->n_addresses > PROBE_MAX_ADDRESSES)
		return NULL;
	struct probe_target *target = ARENA_NEW(arena, struct probe_target);
	if (!target)
		return NULL;
	for (size_t i = 0; i < from->n_addresses; i++) {
		target->addresses[i] = addr_from_ip(pb_span(&from->addresses[i]), 0);
		if (target->addresses[i].len == 0)
			return NULL;
	}
	target->n_addresses = from->n_addresses;
	target->region = pb_copy_text(from->region, VIEW_NAME_MAX - 1, arena);
	return target->region ? target : NULL;
}

static const char *const *decode_probe_statuses(const Meridian__Ask *from, struct arena *arena)
{
	const char **statuses = arena_take(arena, (from->n_statuses + 1) * sizeof(*statuses));
	struct status_range range;

	for (size_t i = 0; statuses && i < from->n_statuses; i++) {
		statuses[i] = pb_copy_text(from->statuses[i], strlen("200-299"), arena);
		if (!statuses[i] || !status_range_parse(span_str(statuses[i]), &range))
			return NULL;
	}
	return statuses;
}

static bool probe_limits_ok(const Meridian__Ask *from, const struct request_tables *tables)
{
	return from->port > 0 && from->port <= UINT16_MAX &&
	       MIN(from->interval_ms, from->timeout_ms) >= PROBE_MIN_MS &&
	       MAX(from->interval_ms, from->timeout_ms) <= PROBE_MAX_MS &&
	       from->n_vantage_points <= PROBE_MAX_VANTAGE_POINTS &&
	       from->n_statuses <= PROBE_MAX_STATUSES && from->n_targets <= PROBE_MAX_TARGETS &&
	       from->authorities < tables->n_cas;
}

static const struct probe_request *decode_probe_request(const Meridian__Ask *from,
							const struct request_tables *tables,
							struct arena *arena)
{
	struct probe_request *request =
		probe_limits_ok(from, tables) ? arena_take(arena, sizeof(*request)) : NULL;

	if (!request)
		return NULL;
	*request = (struct probe_request){
		.service = pb_copy_text(from->service, FACT_NAME_MAX, arena),
		.host = pb_copy_text(from->host, PROBE_MAX_HOST_BYTES, arena),
		.path = pb_copy_text(from->path, PROBE_MAX_PATH_BYTES, arena),
		.port = (uint16_t)from->port,
		.tls = from->tls,
		.verify = from->verify,
		.ca_pem = tables->cas[from->authorities],
		.statuses = decode_probe_statuses(from, arena),
		.n_statuses = from->n_statuses,
		.interval_ms = from->interval_ms,
		.timeout_ms = from->timeout_ms,
		.n_vantage_points = from->n_vantage_points,
	};
	for (size_t i = 0; i < from->n_targets; i++) {
		if (from->targets[i] < tables->n_targets && tables->targets[from->targets[i]])
			request->targets[request->n_targets++] = tables->targets[from->targets[i]];
	}
	bool ok = request->service && request->host && request->path && request->ca_pem.at &&
		  request->statuses;
	return ok && probe_host_ok(request->host) && probe_path_ok(request->path) ? request : NULL;
}

void probe_requests_read(struct span record, struct arena *arena, probe_request_fn fn, void *arg)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, GOSSIP_RECORD_MAX_BYTES);
	if (record.len == 0 || record.len > GOSSIP_RECORD_MAX_BYTES)
		return;
	const Meridian__AsksNote *from =
		(void *)pb_unpack(&decoder, &meridian__asks_note__descriptor, record);
	if (!from)
		return;
	struct request_tables tables = {
		.targets = pb_alloc(&decoder, from->n_targets, sizeof(const struct probe_target *)),
		.cas = pb_alloc(&decoder, from->n_authorities, sizeof(struct span)),
	};
	if (!tables.targets || !tables.cas)
		return;
	for (size_t i = 0; i < from->n_targets; i++)
		tables.targets[tables.n_targets++] = decode_probe_target(from->targets[i], arena);
	for (size_t i = 0; i < from->n_authorities; i++)
		tables.cas[tables.n_cas++] = arena_copy(arena, pb_span(&from->authorities[i]));
	for (size_t i = 0; i < from->n_asks; i++) {
		const struct probe_request *request =
			decode_probe_request(from->asks[i], &tables, arena);

		if (request)
			fn(request, arg);
	}
}

/* ---- results: the reader sorts the rows to find duplicates ---- */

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
