/* SPDX-License-Identifier: Apache-2.0
 *
 * address_probe_record: encodes and decodes requests and results, and expands a request into
 * targets. Vantage points and GTMs both expand it, so they agree on the keys without a list.
 */
#include "cluster/records/address_probe_record.h"

#include "cluster/codec/fact_codec.h"
#include "cluster/records/region_probe_record.h"
#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "proto/probes.pb-c.h"

enum {
	KEY_BYTES = 5,
	RESULT_BYTES = KEY_BYTES + 1,
	OUTCOME_MASK = 0x0f,
	FLAG_HAS_WORKED = 0x10,
	FLAG_CONFIRMED = 0x20,
	FLAG_SUSPECT = 0x40,
	RECORD_HEADER_BYTES = 16, /* tags and lengths */
};
_Static_assert(RECORD_HEADER_BYTES + REACH_MAX_RESULTS * RESULT_BYTES <= GOSSIP_RECORD_MAX_BYTES,
	       "all results of an edge fit its note");

const char *reach_outcome_text(enum reach_outcome outcome)
{
	static const char *const texts[N_REACH_OUTCOMES] = {
		[REACH_OK] = "ok",
		[REACH_TIMEOUT] = "timeout",
		[REACH_REFUSED] = "connection refused",
		[REACH_NO_ROUTE] = "no route to host",
		[REACH_HTTP_FAILED] = "connection, TLS or HTTP error",
		[REACH_BAD_STATUS] = "unexpected HTTP status",
		[REACH_STALLED] = "connected, but no full response; check the MTU and the server",
		[REACH_RESET] = "connection reset or TLS handshake refused",
		[REACH_UNRELIABLE] = "often slow or unanswered; check for packet loss",
		[REACH_CERT_EXPIRED] = "certificate expired",
		[REACH_CERT_NOT_YET_VALID] = "certificate not yet valid",
		[REACH_CERT_WRONG_NAME] = "certificate has the wrong name",
		[REACH_NO_QUIC] = "no QUIC response over UDP",
		[REACH_BAD_BODY] = "the response body lacks the expected text",
		[REACH_INVERTED] = "the probe succeeds, and is inverted",
		[REACH_UNRESOLVED] = "the host name does not resolve",
	};

	return texts[outcome];
}

/* ---- encoding a request ---- */

static Meridian__ReachRegion *encode_reach_region(struct pb_decoder *decoder,
						  const struct reach_region *region)
{
	Meridian__ReachRegion *to = pb_alloc(decoder, 1, sizeof(*to));
	size_t n = region->n_prefixes;
	ProtobufCBinaryData *lists =
		pb_alloc(decoder, n + region->n_static_addresses, sizeof(*lists));
	uint8_t *bytes = pb_alloc(decoder, n, sizeof(struct prefix));

	if (!to || !lists || !bytes)
		return NULL;
	meridian__reach_region__init(to);
	to->name = pb_borrow(span_str(region->name));
	to->has_default_static_probe = region->has_default_static_probe;
	to->prefixes = lists;
	to->static_addresses = lists + n;
	for (size_t i = 0; i < n; i++, bytes += sizeof(struct prefix)) {
		const struct prefix *prefix = &region->prefixes[i];

		memcpy(bytes, prefix->ip, prefix->len);
		bytes[prefix->len] = prefix->bits;
		to->prefixes[to->n_prefixes++] = pb_borrow(span_of(bytes, prefix->len + 1U));
	}
	for (size_t i = 0; i < region->n_static_addresses; i++)
		to->static_addresses[to->n_static_addresses++] =
			pb_borrow(addr_ip(&region->static_addresses[i]));
	return to;
}

static Meridian__ReachCheck *encode_reach_check(struct pb_decoder *decoder,
						const struct reach_check *check)
{
	Meridian__ReachCheck *to = pb_alloc(decoder, 1, sizeof(*to));

	if (!to)
		return NULL;
	meridian__reach_check__init(to);
	to->service = pb_borrow(span_str(check->service));
	to->port = check->port;
	to->is_http = check->is_http;
	to->interval_ms = check->interval_ms;
	to->timeout_ms = check->timeout_ms;
	to->n_vantage_points = check->n_vantage_points;
	to->regions = check->regions;
	return to;
}

static Meridian__ReachEndpoints *encode_reach_endpoints(struct pb_decoder *decoder,
							const struct reach_endpoints *endpoints)
{
	Meridian__ReachEndpoints *to = pb_alloc(decoder, 1, sizeof(*to));
	ProtobufCBinaryData *list = pb_alloc(decoder, endpoints->n_addresses, sizeof(*list));

	if (!to || !list)
		return NULL;
	meridian__reach_endpoints__init(to);
	to->region = (uint32_t)endpoints->region;
	to->has_service = endpoints->service != NULL;
	to->service = pb_borrow(span_str(endpoints->service ?: ""));
	to->addresses = list;
	for (; to->n_addresses < endpoints->n_addresses; to->n_addresses++)
		list[to->n_addresses] = pb_borrow(addr_ip(&endpoints->addresses[to->n_addresses]));
	return to;
}

int reach_request_pack(const struct reach_request *request, struct buf *out)
{
	Meridian__ReachRequest to = MERIDIAN__REACH_REQUEST__INIT;
	Meridian__ReachRegion *regions[REACH_MAX_REGIONS];
	Meridian__ReachCheck *checks[REACH_MAX_CHECKS];
	uint32_t ports[MAX_PUBLIC_PORTS];
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, GOSSIP_RECORD_MAX_BYTES);
	size_t n_gossiped = 0;
	for (size_t i = 0; i < request->n_endpoints; i++)
		n_gossiped += !request->endpoints[i].is_local;
	to.endpoints = pb_alloc(&decoder, n_gossiped + 1, sizeof(void *));
	bool ok = to.endpoints;
	for (size_t i = 0; ok && i < request->n_endpoints; i++) {
		if (!request->endpoints[i].is_local)
			ok = (to.endpoints[to.n_endpoints++] =
				      encode_reach_endpoints(&decoder, &request->endpoints[i]));
	}
	for (; ok && to.n_regions < request->n_regions; to.n_regions++)
		ok = (regions[to.n_regions] =
			      encode_reach_region(&decoder, &request->regions[to.n_regions]));
	for (; ok && to.n_checks < request->n_checks; to.n_checks++)
		ok = (checks[to.n_checks] =
			      encode_reach_check(&decoder, &request->checks[to.n_checks]));
	for (; to.n_default_ports < request->n_default_ports; to.n_default_ports++)
		ports[to.n_default_ports] = request->default_ports[to.n_default_ports];
	to.regions = regions;
	to.checks = checks;
	to.default_ports = ports;
	if (!ok || meridian__reach_request__get_packed_size(&to) > REACH_MAX_REQUEST_BYTES)
		return err_new(-EMSGSIZE);
	return err_pass(pb_pack_record(&to.base, out));
}

/* ---- decoding a request ---- */

static bool decode_reach_region(const Meridian__ReachRegion *from, struct arena *arena,
				struct reach_region *region)
{
	struct prefix *prefixes = arena_take(arena, (from->n_prefixes + 1) * sizeof(*prefixes));
	struct addr *addrs = arena_take(arena, (from->n_static_addresses + 1) * sizeof(*addrs));
	bool ok = prefixes && addrs;

	for (size_t i = 0; ok && i < from->n_prefixes; i++) {
		struct span bytes = pb_span(&from->prefixes[i]);
		const struct addr addr =
			addr_from_ip(span_of(bytes.at, bytes.len ? bytes.len - 1 : 0), 0);

		ok = addr.len != 0;
		if (ok)
			prefixes[i] = prefix_of(&addr, bytes.at[bytes.len - 1]);
	}
	for (size_t i = 0; ok && i < from->n_static_addresses; i++) {
		addrs[i] = addr_from_ip(pb_span(&from->static_addresses[i]), 0);
		ok = addrs[i].len != 0;
	}
	*region = (struct reach_region){
		.name = pb_copy_text(from->name, VIEW_NAME_MAX - 1, arena),
		.prefixes = prefixes,
		.n_prefixes = from->n_prefixes,
		.static_addresses = addrs,
		.n_static_addresses = from->n_static_addresses,
		.has_default_static_probe = from->has_default_static_probe,
	};
	return ok && region->name;
}

static bool is_probe_port(uint32_t port)
{
	return port > 0 && port <= UINT16_MAX;
}

static bool decode_reach_check(const Meridian__ReachCheck *from, struct arena *arena,
			       struct reach_check *check)
{
	*check = (struct reach_check){
		.service = pb_copy_text(from->service, FACT_NAME_MAX, arena),
		.port = (uint16_t)from->port,
		.is_http = from->is_http,
		.interval_ms = from->interval_ms,
		.timeout_ms = from->timeout_ms,
		.n_vantage_points = from->n_vantage_points,
		.regions = from->regions,
	};
	return check->service && is_probe_port(from->port) &&
	       MIN(from->interval_ms, from->timeout_ms) >= PROBE_MIN_MS &&
	       MAX(from->interval_ms, from->timeout_ms) <= PROBE_MAX_MS &&
	       from->n_vantage_points <= PROBE_MAX_VANTAGE_POINTS;
}

static bool decode_reach_endpoints(const Meridian__ReachEndpoints *from, struct arena *arena,
				   struct reach_endpoints *endpoints)
{
	struct addr *addrs = arena_take(arena, MAX(from->n_addresses, (size_t)1) * sizeof(*addrs));
	bool ok = addrs;

	for (size_t i = 0; ok && i < from->n_addresses; i++) {
		addrs[i] = addr_from_ip(pb_span(&from->addresses[i]), 0);
		ok = addrs[i].len != 0;
	}
	*endpoints = (struct reach_endpoints){
		.region = from->region,
		.service = from->has_service ? pb_copy_text(from->service, FACT_NAME_MAX, arena)
					     : NULL,
		.addresses = addrs,
		.n_addresses = from->n_addresses,
	};
	return ok && (endpoints->service || !from->has_service);
}

static bool decode_request_endpoints(const Meridian__ReachRequest *from, struct arena *arena,
				     struct reach_request *request)
{
	struct reach_endpoints *all = arena_take(arena, (from->n_endpoints + 1) * sizeof(*all));
	bool ok = all;

	for (size_t i = 0; ok && i < from->n_endpoints; i++)
		ok = decode_reach_endpoints(from->endpoints[i], arena, &all[i]) &&
		     all[i].region < request->n_regions;
	request->endpoints = all;
	request->n_endpoints = from->n_endpoints;
	return ok;
}

const struct reach_request *reach_request_read(struct span bytes, struct arena *arena)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, GOSSIP_RECORD_MAX_BYTES);
	if (bytes.len == 0 || bytes.len > REACH_MAX_REQUEST_BYTES)
		return NULL;
	const Meridian__ReachRequest *from =
		(void *)pb_unpack(&decoder, &meridian__reach_request__descriptor, bytes);
	struct reach_request *request = ARENA_NEW(arena, struct reach_request);
	bool ok = from && request && from->n_regions <= REACH_MAX_REGIONS &&
		  from->n_checks <= REACH_MAX_CHECKS && from->n_default_ports <= MAX_PUBLIC_PORTS;

	for (size_t i = 0; ok && i < from->n_regions; i++)
		ok = decode_reach_region(from->regions[i], arena,
					 &request->regions[request->n_regions++]);
	for (size_t i = 0; ok && i < from->n_default_ports; i++) {
		ok = is_probe_port(from->default_ports[i]);
		request->default_ports[request->n_default_ports++] =
			(uint16_t)from->default_ports[i];
	}
	/* An invalid check does not stop the others. */
	for (size_t i = 0; ok && i < from->n_checks; i++)
		request->n_checks += decode_reach_check(from->checks[i], arena,
							&request->checks[request->n_checks]);
	return ok && decode_request_endpoints(from, arena, request) ? request : NULL;
}

/* ---- the record ---- */

static int compare_reach_results(const void *a, const void *b)
{
	const struct reach_result *x = a, *y = b;

	return (x->key > y->key) - (x->key < y->key);
}

size_t reach_record_capacity(size_t request_len)
{
	return (GOSSIP_RECORD_MAX_BYTES - RECORD_HEADER_BYTES - request_len) / RESULT_BYTES;
}

int reach_record_pack(bool has_ipv6, struct span request, struct reach_result *results, size_t n,
		      struct buf *out)
{
	Meridian__ReachNote record = MERIDIAN__REACH_NOTE__INIT;
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, GOSSIP_RECORD_MAX_BYTES);
	MUST(request.len <= REACH_MAX_REQUEST_BYTES);
	size_t n_packed = MIN(n, reach_record_capacity(request.len));
	if (n_packed > 0)
		qsort(results, n_packed, sizeof(*results), compare_reach_results);
	for (size_t i = 0; i < n_packed; i++) {
		for (int shift = 8 * (KEY_BYTES - 1); shift >= 0; shift -= 8)
			buf_add_byte(&bytes, (uint8_t)(results[i].key >> shift));
		buf_add_byte(&bytes, (uint8_t)(results[i].outcome |
					       (results[i].has_worked ? FLAG_HAS_WORKED : 0) |
					       (results[i].is_confirmed ? FLAG_CONFIRMED : 0) |
					       (results[i].is_suspect ? FLAG_SUSPECT : 0)));
	}
	record.has_ipv6 = has_ipv6;
	record.has_request = request.len > 0;
	record.request = pb_borrow(request);
	record.has_results = bytes.len > 0;
	record.results = pb_borrow(buf_span(&bytes));
	int r = bytes.failed ? err_new(-ENOMEM) : pb_pack_record(&record.base, out);
	return r < 0 ? err_pass(r) : (int)(n - n_packed);
}

bool reach_record_read(struct span bytes, struct arena *arena, struct reach_record *ret_record)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;

	pb_decoder_init(&decoder, GOSSIP_RECORD_MAX_BYTES);
	if (bytes.len == 0 || bytes.len > GOSSIP_RECORD_MAX_BYTES)
		return false;
	const Meridian__ReachNote *from =
		(void *)pb_unpack(&decoder, &meridian__reach_note__descriptor, bytes);
	if (!from)
		return false;
	const struct reach_record record = { from->has_ipv6,
					     arena_copy(arena, pb_span(&from->request)),
					     arena_copy(arena, pb_span(&from->results)) };
	if (!record.request.at || !record.results.at)
		return false;
	*ret_record = record;
	return true;
}

void reach_results_each(struct span results, reach_result_fn fn, void *arg)
{
	struct cursor cursor = cursor_over(results);

	for (uint64_t min_key = 0;;) {
		uint64_t key = cursor_uint(&cursor, KEY_BYTES);
		uint8_t flags = cursor_u8(&cursor);
		const struct reach_result result = { key, flags & OUTCOME_MASK,
						     flags & FLAG_HAS_WORKED,
						     flags & FLAG_CONFIRMED, flags & FLAG_SUSPECT };

		if (cursor.failed)
			return;
		if (key < min_key || result.outcome >= N_REACH_OUTCOMES)
			continue;
		min_key = key + 1;
		fn(&result, arg);
	}
}

/* ---- targets ---- */

struct target_walk {
	const struct reach_request *request;
	reach_target_fn fn;
	void *arg;
	size_t n_check_targets, n_local_targets;
	struct buf live_addresses; /* sorted 64-bit hashes, one for each address of a live edge */
	uint64_t live_regions;     /* bit i: the request's i-th region has a live edge */
	uint64_t host;             /* of the current endpoint address */
};

uint64_t reach_key(const struct addr *addr, const char *service)
{
	uint64_t hash = hash_fixed(addr_ip(addr), addr_port(addr));

	return (service ? hash_fixed(span_str(service), hash) : hash) >> 24;
}

uint64_t reach_layer_key(const struct addr *addr, enum reach_layer layer, const char *host)
{
	uint64_t hash = hash_fixed(addr_ip(addr), (uint64_t)layer << 16 | addr_port(addr));

	return (layer == LAYER_CERTIFICATE ? hash_fixed(span_str(host), hash) : hash) >> 24;
}

static void emit_reach_target(const struct target_walk *walk, struct reach_target *target,
			      uint16_t port)
{
	const struct reach_endpoints *endpoints = target->endpoints;
	const struct reach_check *check = target->check;
	struct span ip = addr_ip(&target->addr);

	addr_set_port(&target->addr, port);
	target->region_name = walk->request->regions[target->region].name;
	target->key = endpoints && endpoints->id
			      ? hash_fixed(ip, endpoints->id)
			      : reach_key(&target->addr, check ? check->service : NULL);
	if (endpoints && walk->host) {
		uint64_t probe =
			endpoints->id ?: hash_fixed(span_str(check ? check->service : ""), port);

		target->host_key = hash_fixed(ip.len == 16 ? SPAN_LIT("AAAA") : SPAN_LIT("A"),
					      walk->host ^ probe);
	}
	target->local_key = 0;
	if (check ? check->local_id != 0 : endpoints && endpoints->is_local)
		target->local_key =
			hash_fixed(ip, check ? check->local_id : ~(uint64_t)port) >> 24 ?: 1;
	if (check)
		target->has_standby = check->has_standby;
	else
		target->has_standby = endpoints
					      ? endpoints->has_standby
					      : walk->request->regions[target->region].has_standby;
	walk->fn(target, walk->arg);
	target->is_first_port = false;
}

/* `nth` is the address's index at its edge. */
static void emit_default_targets(const struct target_walk *walk, struct reach_target target,
				 size_t nth)
{
	const struct reach_request *request = walk->request;
	const struct public_ports *ports = target.edge ? &target.edge->ports : NULL;

	target.is_first_port = true;
	if (!ports || !ports->is_published) {
		for (size_t i = 0; i < request->n_default_ports; i++)
			emit_reach_target(walk, &target, request->default_ports[i]);
		return;
	}
	for (size_t i = 0; request->n_default_ports && i < ports->n; i++) {
		if (ports->at[i].port && (ports->at[i].addresses >> nth & 1))
			emit_reach_target(walk, &target, ports->at[i].port);
	}
}

static int compare_address_hashes(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

/* Returns n_regions if the request lacks the member's region. */
static size_t find_member_region(const struct reach_request *request,
				 const struct view_member *member)
{
	size_t i = 0;

	while (i < request->n_regions && strcmp(request->regions[i].name, member->region) != 0)
		i++;
	return i;
}

static void list_live_edges(struct target_walk *walk, const struct view *view)
{
	struct buf *list = &walk->live_addresses;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!(member->roles & ROLE_EDGE) || !member_is_known_live(member))
			continue;
		size_t region = find_member_region(walk->request, member);
		if (region < walk->request->n_regions)
			walk->live_regions |= UINT64_C(1) << region;
		for (size_t k = 0; k < member->n_addresses; k++) {
			uint64_t hash = hash_fixed(addr_ip(&member->addresses[k]), 0);

			buf_add(list, span_of(&hash, sizeof(hash)));
		}
	}
	if (list->len > 0)
		qsort(list->at, list->len / sizeof(uint64_t), sizeof(uint64_t),
		      compare_address_hashes);
}

/* True if a probe may reach another edge, whose offer may differ. */
static bool address_is_shared(const struct target_walk *walk, const struct reach_target *target)
{
	const uint64_t *all = (void *)walk->live_addresses.at;
	size_t n = walk->live_addresses.len / sizeof(*all);
	uint64_t hash = hash_fixed(addr_ip(&target->addr), 0);
	const uint64_t *at =
		n ? bsearch(&hash, all, n, sizeof(*all), compare_address_hashes) : NULL;

	return walk->live_addresses.failed ||
	       (at && (!member_is_known_live(target->edge) || (at > all && at[-1] == hash) ||
		       (at + 1 < all + n && at[1] == hash)));
}

/* Each layer is probed at the first port of the address that offers it. */
static void emit_client_targets(const struct target_walk *walk, struct reach_target target,
				size_t nth)
{
	static const uint8_t offered_by[] = {
		[LAYER_CLEARTEXT] = OFFER_CLEARTEXT,
		[LAYER_TLS] = OFFER_TLS,
		[LAYER_CERTIFICATE] = OFFER_TLS,
		[LAYER_QUIC] = OFFER_QUIC,
	};
	const struct public_ports *ports = &target.edge->ports;
	const struct probe_offer *offer = &ports->offer;

	if (!walk->request->n_default_ports || address_is_shared(walk, &target))
		return;
	for (target.layer = LAYER_CLEARTEXT; target.layer <= LAYER_QUIC; target.layer++) {
		size_t i = 0;

		while (i < ports->n && !(ports->at[i].port && (ports->at[i].addresses >> nth & 1) &&
					 (offer->ports[i] & offered_by[target.layer])))
			i++;
		if (i == ports->n)
			continue;
		target.host = (offer->ports[i] & OFFER_HOST) && offer->host[0] ? offer->host : NULL;
		if (target.layer == LAYER_CERTIFICATE && !target.host)
			continue;
		addr_set_port(&target.addr, ports->at[i].port);
		target.key = reach_layer_key(&target.addr, target.layer, target.host);
		walk->fn(&target, walk->arg);
	}
}

/* False: the target is over the limit. Local probes do not displace gossiped ones. */
static bool count_check_target(struct target_walk *walk, const struct reach_target *target)
{
	if (target->check->local_id)
		return !target->edge || walk->n_local_targets++ < REACH_MAX_CHECK_TARGETS;
	return walk->n_check_targets++ < REACH_MAX_CHECK_TARGETS;
}

static void emit_check_targets(struct target_walk *walk, struct reach_target target)
{
	const struct reach_request *request = walk->request;
	bool is_probed = target.is_probed;
	bool is_silent =
		target.edge && !target.edge->draining && !(walk->live_regions >> target.region & 1);

	for (size_t i = 0; i < request->n_checks + request->n_local_checks; i++) {
		target.check = reach_check_at(request, i);
		if (!(target.check->regions >> target.region & 1))
			continue;
		if (target.edge) {
			const struct view_service *service =
				view_service_by_name(target.edge, target.check->service);

			if (!service)
				continue;
			bool is_up =
				service->health == HEALTH_UP || service->health == HEALTH_DEGRADED;

			target.is_probed = is_probed && is_up;
			target.is_silent = is_silent && is_up && target.check->is_http;
		}
		if (count_check_target(walk, &target))
			emit_reach_target(walk, &target, target.check->port);
	}
}

static void emit_edge_targets(struct target_walk *walk, const struct view_member *edge)
{
	const struct reach_request *request = walk->request;
	struct reach_target target = { .region = find_member_region(request, edge),
				       .edge = edge,
				       .is_probed = member_is_known_live(edge) && !edge->draining };

	for (size_t i = 0; target.region < request->n_regions && i < edge->n_addresses; i++) {
		const struct reach_region *region = &request->regions[target.region];

		target.addr = edge->addresses[i];
		if (!prefixes_have(region->prefixes, region->n_prefixes, &target.addr))
			continue;
		emit_default_targets(walk, target, i);
		emit_client_targets(walk, target, i);
		emit_check_targets(walk, target);
	}
}

static void emit_endpoint_targets(struct target_walk *walk, const struct reach_endpoints *endpoints)
{
	const struct reach_request *request = walk->request;
	struct reach_target target = { .region = endpoints->region,
				       .endpoints = endpoints,
				       .check = endpoints->local_check,
				       .is_probed = true };

	for (size_t i = 0; endpoints->service && i < request->n_checks; i++) {
		if (strcmp(request->checks[i].service, endpoints->service) == 0)
			target.check = &request->checks[i];
	}
	for (size_t i = 0; i < endpoints->n_addresses; i++) {
		target.addr = endpoints->addresses[i];
		target.host_key = 0;
		walk->host = endpoints->hosts ? endpoints->hosts[i] : 0;
		if (!endpoints->service && !target.check)
			emit_default_targets(walk, target, 0);
		else if (target.check && count_check_target(walk, &target))
			emit_reach_target(walk, &target, target.check->port);
	}
}

bool reach_targets_each(const struct reach_request *request, const struct view *view, size_t first,
			reach_target_fn fn, void *arg)
{
	struct target_walk walk = { request, fn, arg, .n_check_targets = 0 };

	buf_init(&walk.live_addresses, view->n_members * MEMBER_MAX_ADDRESSES * sizeof(uint64_t));
	list_live_edges(&walk, view);
	for (size_t i = 0; i < request->n_regions; i++) {
		for (size_t k = 0; k < request->regions[i].n_static_addresses; k++) {
			const struct reach_target target = {
				.addr = request->regions[i].static_addresses[k],
				.region = i,
				.is_probed = true,
			};

			if (request->regions[i].has_default_static_probe)
				emit_default_targets(&walk, target, 0);
			emit_check_targets(&walk, target);
		}
	}
	for (size_t i = 0; i < request->n_endpoints; i++)
		emit_endpoint_targets(&walk, &request->endpoints[i]);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[(first + i) % view->n_members];

		if ((member->roles & ROLE_EDGE) && member->state != MEMBER_LEFT)
			emit_edge_targets(&walk, member);
	}
	buf_fini(&walk.live_addresses);
	return MAX(walk.n_check_targets, walk.n_local_targets) <= REACH_MAX_CHECK_TARGETS;
}
