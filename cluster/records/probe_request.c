/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_request: most services share their edges and CAs, so the record stores these once, in
 * tables, and each request refers to them by index.
 */
#include "cluster/records/probe_request.h"

#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/status_set.h"
#include "proto/cluster.pb-c.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum { SCRATCH_BYTES = 1024 * 1024 };

bool ask_host_ok(const char *host)
{
	size_t len = strspn(host, LETTERS_AND_DIGITS "-._");

	return len > 0 && len <= ASK_MAX_HOST_BYTES && !host[len];
}

/* RFC 3986 3.3, 3.4 */
bool ask_path_ok(const char *path)
{
	size_t len = strspn(path, LETTERS_AND_DIGITS "-._~%!$&'()*+,;=:@/?");

	return path[0] == '/' && len <= ASK_MAX_PATH_BYTES && !path[len];
}

/* ---- encoding ---- */

static bool is_same_target(const Meridian__AskTarget *said, const struct ask_target *target)
{
	bool same = said->n_addresses == target->n_addresses &&
		    span_eq(door_bytes(&said->region), span_str(target->region));

	for (size_t i = 0; same && i < target->n_addresses; i++)
		same = span_eq(door_bytes(&said->addresses[i]), addr_ip(&target->addresses[i]));
	return same;
}

static bool put_target(struct door *door, const struct ask_target *target, Meridian__AsksNote *note,
		       Meridian__Ask *ask)
{
	uint32_t at = 0;

	while (at < note->n_targets && !is_same_target(note->targets[at], target))
		at++;
	ask->targets[ask->n_targets++] = at;
	if (at < note->n_targets)
		return true;
	Meridian__AskTarget *to = door_take(door, 1, sizeof(*to));
	ProtobufCBinaryData *addresses = door_take(door, target->n_addresses, sizeof(*addresses));
	if (!to || !addresses)
		return false;
	meridian__ask_target__init(to);
	to->region = door_lend(span_str(target->region));
	to->addresses = addresses;
	for (size_t i = 0; i < target->n_addresses; i++)
		addresses[to->n_addresses++] = door_lend(addr_ip(&target->addresses[i]));
	note->targets[note->n_targets++] = to;
	return true;
}

static uint32_t put_authorities(struct span pem, Meridian__AsksNote *note)
{
	uint32_t at = 0;

	while (at < note->n_authorities && !span_eq(door_bytes(&note->authorities[at]), pem))
		at++;
	if (at == note->n_authorities)
		note->authorities[note->n_authorities++] = door_lend(pem);
	return at;
}

static bool put_ask(struct door *door, const struct ask *ask, Meridian__AsksNote *note)
{
	Meridian__Ask *to = door_take(door, 1, sizeof(*to));

	MUST(ask->n_targets <= ASK_MAX_TARGETS);
	if (!to)
		return false;
	meridian__ask__init(to);
	note->asks[note->n_asks++] = to;
	to->service = door_lend(span_str(ask->service));
	to->host = door_lend(span_str(ask->host));
	to->path = door_lend(span_str(ask->path));
	to->port = ask->port;
	to->tls = ask->tls;
	to->verify = ask->verify;
	to->authorities = put_authorities(ask->ca_pem, note);
	to->interval_ms = ask->interval_ms;
	to->timeout_ms = ask->timeout_ms;
	to->n_vantage_points = ask->n_vantage_points;
	to->statuses = door_take(door, ask->n_statuses, sizeof(*to->statuses));
	to->targets = door_take(door, ask->n_targets, sizeof(*to->targets));

	bool whole = to->statuses && to->targets;
	for (size_t i = 0; whole && i < ask->n_statuses; i++)
		to->statuses[to->n_statuses++] = door_lend(span_str(ask->statuses[i]));
	for (size_t i = 0; whole && i < ask->n_targets; i++)
		whole = put_target(door, ask->targets[i], note, to);
	return whole;
}

int asks_pack(const struct ask *asks, size_t n, struct buf *out)
{
	Meridian__AsksNote note = MERIDIAN__ASKS_NOTE__INIT;
	CLEANUP(door_fini) struct door door;

	door_init(&door, SCRATCH_BYTES);
	note.asks = door_take(&door, n, sizeof(Meridian__Ask *));
	note.targets = door_take(&door, n, ASK_MAX_TARGETS * sizeof(Meridian__AskTarget *));
	note.authorities = door_take(&door, n, sizeof(*note.authorities));

	bool whole = note.asks && note.targets && note.authorities;
	for (size_t i = 0; whole && i < n; i++)
		whole = put_ask(&door, &asks[i], &note);
	return whole ? door_pack_note(&note.base, out) : err_new(-ENOMEM);
}

/* ---- decoding ---- */

/* The record's tables. Their entries live in the arena. */
struct tables {
	const struct ask_target **targets; /* a NULL entry is an invalid target */
	struct span *authorities;
	size_t n_targets, n_authorities;
};

static const struct ask_target *get_target(const Meridian__AskTarget *from, struct arena *arena)
{
	if (from->n_addresses == 0 || from->n_addresses > ASK_MAX_ADDRESSES)
		return NULL;
	struct ask_target *target = ARENA_NEW(arena, struct ask_target);
	if (!target)
		return NULL;
	for (size_t i = 0; i < from->n_addresses; i++) {
		target->addresses[i] = addr_from_ip(door_bytes(&from->addresses[i]), 0);
		if (target->addresses[i].len == 0)
			return NULL;
	}
	target->n_addresses = from->n_addresses;
	target->region = pb_copy_text(from->region, VIEW_NAME_MAX - 1, arena);
	return target->region ? target : NULL;
}

static const char *const *get_statuses(const Meridian__Ask *from, struct arena *arena)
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

static bool numbers_ok(const Meridian__Ask *from, const struct tables *tables)
{
	return from->port > 0 && from->port <= UINT16_MAX &&
	       MIN(from->interval_ms, from->timeout_ms) >= ASK_MIN_MS &&
	       MAX(from->interval_ms, from->timeout_ms) <= ASK_MAX_MS &&
	       from->n_vantage_points <= ASK_MAX_VANTAGE_POINTS &&
	       from->n_statuses <= ASK_MAX_STATUSES && from->n_targets <= ASK_MAX_TARGETS &&
	       from->authorities < tables->n_authorities;
}

static const struct ask *get_ask(const Meridian__Ask *from, const struct tables *tables,
				 struct arena *arena)
{
	struct ask *ask = numbers_ok(from, tables) ? arena_take(arena, sizeof(*ask)) : NULL;

	if (!ask)
		return NULL;
	*ask = (struct ask){
		.service = pb_copy_text(from->service, CONTENT_NAME_MAX, arena),
		.host = pb_copy_text(from->host, ASK_MAX_HOST_BYTES, arena),
		.path = pb_copy_text(from->path, ASK_MAX_PATH_BYTES, arena),
		.port = (uint16_t)from->port,
		.tls = from->tls,
		.verify = from->verify,
		.ca_pem = tables->authorities[from->authorities],
		.statuses = get_statuses(from, arena),
		.n_statuses = from->n_statuses,
		.interval_ms = from->interval_ms,
		.timeout_ms = from->timeout_ms,
		.n_vantage_points = from->n_vantage_points,
	};
	for (size_t i = 0; i < from->n_targets; i++) {
		if (from->targets[i] < tables->n_targets && tables->targets[from->targets[i]])
			ask->targets[ask->n_targets++] = tables->targets[from->targets[i]];
	}
	bool whole = ask->service && ask->host && ask->path && ask->ca_pem.at && ask->statuses;
	return whole && ask_host_ok(ask->host) && ask_path_ok(ask->path) ? ask : NULL;
}

void asks_read(struct span note, struct arena *arena, ask_fn fn, void *arg)
{
	CLEANUP(door_fini) struct door door;

	door_init(&door, NOTE_MAX_BYTES);
	if (note.len == 0 || note.len > NOTE_MAX_BYTES)
		return;
	const Meridian__AsksNote *from =
		(void *)door_unpack(&door, &meridian__asks_note__descriptor, note);
	if (!from)
		return;
	struct tables tables = {
		.targets = door_take(&door, from->n_targets, sizeof(const struct ask_target *)),
		.authorities = door_take(&door, from->n_authorities, sizeof(struct span)),
	};
	if (!tables.targets || !tables.authorities)
		return;
	for (size_t i = 0; i < from->n_targets; i++)
		tables.targets[tables.n_targets++] = get_target(from->targets[i], arena);
	for (size_t i = 0; i < from->n_authorities; i++)
		tables.authorities[tables.n_authorities++] =
			arena_copy(arena, door_bytes(&from->authorities[i]));
	for (size_t i = 0; i < from->n_asks; i++) {
		const struct ask *ask = get_ask(from->asks[i], &tables, arena);

		if (ask)
			fn(ask, arg);
	}
}
