/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_record: most services share their CAs, so the record stores these once, and each
 * request refers to them by index.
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

	for (size_t i = 0; to->statuses && i < request->n_statuses; i++)
		to->statuses[to->n_statuses++] = pb_borrow(span_str(request->statuses[i]));
	return to->statuses;
}

int probe_requests_pack(const struct probe_request *requests, size_t n, struct buf *out)
{
	Meridian__AsksNote record = MERIDIAN__ASKS_NOTE__INIT;
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, SCRATCH_BYTES);
	record.asks = pb_alloc(&decoder, n, sizeof(Meridian__Ask *));
	record.authorities = pb_alloc(&decoder, n, sizeof(*record.authorities));

	bool ok = record.asks && record.authorities;
	for (size_t i = 0; ok && i < n; i++)
		ok = encode_probe_request(&decoder, &requests[i], &record);
	return ok ? pb_pack_record(&record.base, out) : err_new(-ENOMEM);
}

/* ---- decoding requests ---- */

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

static bool probe_limits_ok(const Meridian__Ask *from)
{
	return from->port > 0 && from->port <= UINT16_MAX &&
	       MIN(from->interval_ms, from->timeout_ms) >= PROBE_MIN_MS &&
	       MAX(from->interval_ms, from->timeout_ms) <= PROBE_MAX_MS &&
	       from->n_vantage_points <= PROBE_MAX_VANTAGE_POINTS &&
	       from->n_statuses <= PROBE_MAX_STATUSES;
}

static const struct probe_request *decode_probe_request(const Meridian__Ask *from,
							struct span ca_pem, struct arena *arena)
{
	struct probe_request *request =
		probe_limits_ok(from) ? arena_take(arena, sizeof(*request)) : NULL;

	if (!request)
		return NULL;
	*request = (struct probe_request){
		.service = pb_copy_text(from->service, FACT_NAME_MAX, arena),
		.host = pb_copy_text(from->host, PROBE_MAX_HOST_BYTES, arena),
		.path = pb_copy_text(from->path, PROBE_MAX_PATH_BYTES, arena),
		.port = (uint16_t)from->port,
		.tls = from->tls,
		.verify = from->verify,
		.ca_pem = ca_pem,
		.statuses = decode_probe_statuses(from, arena),
		.n_statuses = from->n_statuses,
		.interval_ms = from->interval_ms,
		.timeout_ms = from->timeout_ms,
		.n_vantage_points = from->n_vantage_points,
	};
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
	struct span *cas = pb_alloc(&decoder, from->n_authorities, sizeof(*cas));
	if (!cas)
		return;
	for (size_t i = 0; i < from->n_authorities; i++)
		cas[i] = arena_copy(arena, pb_span(&from->authorities[i]));
	for (size_t i = 0; i < from->n_asks; i++) {
		const Meridian__Ask *ask = from->asks[i];

		if (ask->authorities >= from->n_authorities)
			continue;
		const struct probe_request *request =
			decode_probe_request(ask, cas[ask->authorities], arena);
		if (request)
			fn(request, arg);
	}
}
