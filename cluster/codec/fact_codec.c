/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_codec: every decoded number is checked against its limits, because a signature proves the
 * author of a fact, not its validity.
 */
#include "cluster/codec/fact_codec.h"

#include <math.h>

#include "cluster/codec/summary_codec.h"
#include "core/base/cursor.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

/* The largest node fact leaves this much for the version, which then loses digits of its commit. */
enum { SHORTEST_VERSION_BYTES = 12 };
_Static_assert(sizeof(MERIDIAN_VERSION "+") <= SHORTEST_VERSION_BYTES, "the release stays whole");

bool fact_is_urgent(uint32_t key)
{
	return key == FACT_DRAIN || key == FACT_EVICTIONS || key == FACT_LONG_EVICTIONS ||
	       key == FACT_ROLE || fact_is_services(key) ||
	       key == FACT_RECORDS + RECORD_PROBE_RESULTS ||
	       key == FACT_RECORDS + RECORD_OVERRIDES || key == FACT_RECORDS + RECORD_DRILLS ||
	       key == FACT_RECORDS + RECORD_REACH || key == fact_record_key(RECORD_GEOFENCES) ||
	       key == fact_record_key(RECORD_PRIMARY) || key == fact_record_key(RECORD_TAKEOVER) ||
	       key == fact_record_key(RECORD_ORIGIN_DRAINS) ||
	       key == fact_record_key(RECORD_ROSTER) || key == fact_record_key(RECORD_POISON);
}

bool fact_is_progress(uint32_t key)
{
	return key == fact_record_key(RECORD_ROLLOUT);
}

bool fact_is_allowed(uint32_t key, unsigned roles)
{
	bool is_edge_only = key == FACT_LOAD || key == FACT_ROLE || fact_is_services(key) ||
			    fact_is_summary(key);

	if (key == FACT_RECORDS + RECORD_ACME || key == FACT_RECORDS + RECORD_REACH ||
	    key == fact_record_key(RECORD_CONFIG) || key == fact_record_key(RECORD_ROLLOUT) ||
	    key == fact_record_key(RECORD_FORGOTTEN) || key == fact_record_key(RECORD_GEOFENCES) ||
	    key == fact_record_key(RECORD_MOVES) || key == fact_record_key(RECORD_ORIGIN_DRAINS) ||
	    key == fact_record_key(RECORD_TAKEOVER))
		return true;
	if (fact_is_regional(key) || key == fact_record_key(RECORD_REGION_RTTS) ||
	    key == fact_record_key(RECORD_PRIMARY) || key == fact_record_key(RECORD_POISON))
		return (roles & ROLE_EDGE) != 0;
	if (fact_is_record(key))
		return key == FACT_RECORDS + RECORD_PROBE_RESULTS || (roles & ROLE_GTM) != 0;
	return !is_edge_only || (roles & ROLE_EDGE) != 0;
}

static struct span pack_ports(const struct public_port *ports, size_t n, uint8_t *at)
{
	for (size_t i = 0; i < n; i++) {
		at[3 * i] = (uint8_t)(ports[i].port >> 8);
		at[3 * i + 1] = (uint8_t)ports[i].port;
		at[3 * i + 2] = ports[i].addresses;
	}
	return span_of(at, 3 * n);
}

/* Returns the number of ports. */
static uint8_t unpack_ports(struct span left, struct public_port ret_ports[MAX_PUBLIC_PORTS])
{
	uint8_t n = 0;

	for (; left.len >= 3 && n < MAX_PUBLIC_PORTS; left = span_from(left, 3))
		ret_ports[n++] = (struct public_port){ (uint16_t)(left.at[0] << 8 | left.at[1]),
						       left.at[2] };
	return n;
}

static struct span pack_probe_offer(const struct public_ports *ports, uint8_t *at)
{
	const struct probe_offer *offer = &ports->offer;
	struct span host = span_str(offer->host);
	size_t len = ports->n;

	memcpy(at, offer->ports, len);
	for (int shift = 24; shift >= 0; shift -= 8)
		at[len++] = (uint8_t)(offer->service >> shift);
	memcpy(at + len, host.at, host.len);
	return span_of(at, len + host.len);
}

/* An invalid offer is ignored. */
static void unpack_probe_offer(struct span bytes, struct public_ports *ports)
{
	struct cursor cursor = cursor_over(bytes);
	struct probe_offer offer = { .service = 0 };

	for (size_t i = 0; i < ports->n; i++)
		offer.ports[i] = cursor_u8(&cursor);
	offer.service = cursor_u32(&cursor);
	if (cursor.failed || cursor.rest.len >= sizeof(offer.host))
		return;
	for (size_t i = 0; i < cursor.rest.len; i++)
		offer.host[i] = (char)cursor.rest.at[i];
	if (probe_offer_host_ok(offer.host))
		ports->offer = offer;
}

size_t fact_pack_node(const struct node_fact *node, uint8_t *at)
{
	Meridian__NodeFact fact = MERIDIAN__NODE_FACT__INIT;
	ProtobufCBinaryData addresses[MEMBER_MAX_ADDRESSES];
	uint8_t rescue[PB_ADDR_BYTES], ports[3 * MAX_PUBLIC_PORTS], http3[3 * MAX_PUBLIC_PORTS];
	uint8_t offer[sizeof(struct probe_offer)];

	MUST(node->n_addresses <= MEMBER_MAX_ADDRESSES);
	for (size_t i = 0; i < node->n_addresses; i++)
		addresses[i] = pb_borrow(addr_ip(&node->addresses[i]));
	fact.addresses = addresses;
	fact.n_addresses = node->n_addresses;
	fact.has_latitude = fact.has_longitude = node->has_location;
	fact.latitude = node->latitude;
	fact.longitude = node->longitude;
	fact.has_capacity_rps = node->capacity_rps != 0;
	fact.capacity_rps = node->capacity_rps;
	fact.has_rescue_addr = node->rescue_addr.len != 0;
	if (fact.has_rescue_addr)
		fact.rescue_addr = pb_borrow_addr(&node->rescue_addr, rescue);
	fact.has_can_own_keys = fact.can_own_keys = node->can_own_keys;
	fact.has_hides_admin = fact.hides_admin = node->hides_admin;
	fact.has_public_ports = node->ports.is_published;
	fact.public_ports = pb_borrow(pack_ports(node->ports.at, node->ports.n, ports));
	fact.has_http3_ports = node->ports.n_http3 > 0;
	fact.http3_ports = pb_borrow(pack_ports(node->ports.http3, node->ports.n_http3, http3));
	fact.has_version = true;
	fact.version = pb_borrow(span_str(node->version));
	fact.has_probe_offer = node->ports.n > 0;
	fact.probe_offer = pb_borrow(pack_probe_offer(&node->ports, offer));
	/* A region summary would omit a larger fact, and with it the edge's addresses. */
	if (meridian__node_fact__get_packed_size(&fact) > SUMMARY_MAX_NODE_BYTES)
		fact.has_probe_offer = false;
	while (meridian__node_fact__get_packed_size(&fact) > SUMMARY_MAX_NODE_BYTES &&
	       fact.version.len > SHORTEST_VERSION_BYTES)
		fact.version.len--;
	if (meridian__node_fact__get_packed_size(&fact) > SUMMARY_MAX_NODE_BYTES)
		fact.has_hides_admin = false;
	return pb_pack(&fact.base, at, FACT_MAX_BYTES);
}

static bool location_ok(const Meridian__NodeFact *fact)
{
	if (!fact->has_latitude && !fact->has_longitude)
		return true;
	/* Written so that NaN fails too. */
	return fact->has_latitude && fact->has_longitude && fabs(fact->latitude) <= 90 &&
	       fabs(fact->longitude) <= 180;
}

bool fact_unpack_node(struct pb_decoder *decoder, struct span bytes, struct node_fact *ret_node)
{
	const Meridian__NodeFact *fact =
		(void *)pb_unpack(decoder, &meridian__node_fact__descriptor, bytes);
	struct node_fact node = { .n_addresses = 0 };

	if (!fact || !location_ok(fact) || fact->n_addresses > MEMBER_MAX_ADDRESSES ||
	    !pb_read_text(fact->version, node.version, sizeof(node.version)))
		return false;
	for (size_t i = 0; i < fact->n_addresses; i++) {
		node.addresses[i] = addr_from_ip(pb_span(&fact->addresses[i]), 0);
		if (node.addresses[i].len == 0)
			return false;
	}
	if (fact->has_rescue_addr && !pb_read_addr(fact->rescue_addr, &node.rescue_addr))
		return false;
	node.ports.is_published = fact->has_public_ports;
	node.ports.n = unpack_ports(pb_span(&fact->public_ports), node.ports.at);
	node.ports.n_http3 = unpack_ports(pb_span(&fact->http3_ports), node.ports.http3);
	unpack_probe_offer(pb_span(&fact->probe_offer), &node.ports);
	node.n_addresses = fact->n_addresses;
	node.has_location = fact->has_latitude;
	node.latitude = fact->latitude;
	node.longitude = fact->longitude;
	node.capacity_rps = fact->capacity_rps;
	node.can_own_keys = fact->can_own_keys;
	node.hides_admin = fact->hides_admin;
	*ret_node = node;
	return true;
}

size_t fact_pack_services(const struct view_service *services, size_t n, uint8_t *at)
{
	Meridian__ServiceRow rows[FACT_PAGE_SERVICES];
	Meridian__ServiceRow *pointers[FACT_PAGE_SERVICES];
	Meridian__ServicesFact fact = MERIDIAN__SERVICES_FACT__INIT;

	if (n > FACT_PAGE_SERVICES)
		return 0;
	for (size_t i = 0; i < n; i++) {
		const struct view_service *service = &services[i];

		meridian__service_row__init(&rows[i]);
		rows[i].name = pb_borrow(span_str(service->name));
		rows[i].health = (uint32_t)service->health;
		rows[i].share_pct = service->share_pct;
		rows[i].n_origins = service->n_origins;
		rows[i].n_origins_up = service->n_origins_up;
		rows[i].has_capacity_rps = service->capacity_rps != 0;
		rows[i].capacity_rps = service->capacity_rps;
		pointers[i] = &rows[i];
	}
	fact.services = pointers;
	fact.n_services = n;
	return pb_pack(&fact.base, at, FACT_MAX_BYTES);
}

static bool service_row_ok(const Meridian__ServiceRow *row)
{
	return row->name.len > 0 && row->health <= HEALTH_DOWN && row->share_pct <= 100 &&
	       row->n_origins <= UINT16_MAX && row->n_origins_up <= row->n_origins;
}

bool fact_unpack_services(struct pb_decoder *decoder, struct span bytes, struct view *view,
			  struct view_service *services, size_t *ret_n)
{
	const Meridian__ServicesFact *fact =
		(void *)pb_unpack(decoder, &meridian__services_fact__descriptor, bytes);

	if (!fact || fact->n_services > FACT_PAGE_SERVICES)
		return false;
	for (size_t i = 0; i < fact->n_services; i++) {
		const Meridian__ServiceRow *row = fact->services[i];
		char name[FACT_NAME_MAX + 1];

		if (!service_row_ok(row) || !pb_read_text(row->name, name, sizeof(name)))
			return false;
		services[i] = (struct view_service){
			.name = view_str(view, name),
			.health = (enum health_state)row->health,
			.share_pct = (uint16_t)row->share_pct,
			.n_origins = (uint16_t)row->n_origins,
			.n_origins_up = (uint16_t)row->n_origins_up,
			.capacity_rps = row->capacity_rps,
		};
		if (!services[i].name)
			return false;
	}
	*ret_n = fact->n_services;
	return true;
}

static void add_u32_saturating(uint32_t *sum, uint32_t more)
{
	*sum += MIN(more, UINT32_MAX - *sum);
}

size_t load_fact_find_key(const struct load_fact *load, uint32_t key)
{
	size_t at = 0;

	while (at < load->n_services && load->services[at] != key)
		at++;
	return at;
}

static void add_service_rps(struct load_fact *load, uint32_t key, uint32_t rps)
{
	size_t at = load_fact_find_key(load, key), least = 0;

	if (at < load->n_services) {
		add_u32_saturating(&load->services_rps[at], rps);
		return;
	}
	for (size_t i = 0; i < load->n_services; i++)
		least = load->services_rps[i] < load->services_rps[least] ? i : least;
	bool is_full = load->n_services == FACT_LOAD_SERVICES;
	if (rps <= (is_full ? load->services_rps[least] : 0))
		return;
	at = is_full ? least : load->n_services++;
	load->services[at] = key;
	load->services_rps[at] = rps;
}

void load_fact_add_service(struct load_fact *load, const char *service, uint32_t rps)
{
	add_service_rps(load, error_service_key(service), rps);
}

void load_fact_add(struct load_fact *sum, const struct load_fact *more)
{
	add_u32_saturating(&sum->requests_per_second, more->requests_per_second);
	add_u32_saturating(&sum->open_connections, more->open_connections);
	traffic_add(&sum->traffic, &more->traffic);
	error_report_add(&sum->errors, &more->errors);
	for (size_t i = 0; i < more->n_services; i++)
		add_service_rps(sum, more->services[i], more->services_rps[i]);
}

struct packed_errors {
	Meridian__ErrorReport message;
	Meridian__ErrorCounts rows[ERROR_MAX_SERVICES];
	Meridian__ErrorCounts *pointers[ERROR_MAX_SERVICES];
};

static void encode_error_counts(const struct error_counts *counts, Meridian__ErrorCounts *row)
{
	meridian__error_counts__init(row);
	row->service = counts->service;
	row->load_rps = counts->load_rps;
	row->requests = counts->all.requests;
	row->failures = counts->all.failures;
	row->network_requests = counts->ignored.requests;
	row->network_failures = counts->ignored.failures;
	row->networks = counts->networks;
	row->failed_networks = counts->failed_networks;
	row->has_edge = counts->edge != 0;
	row->edge = counts->edge;
	row->has_slow = counts->n_slow != 0;
	row->slow = counts->n_slow;
	row->has_refused = counts->n_refused != 0;
	row->refused = counts->n_refused;
	row->has_busy = counts->n_busy != 0;
	row->busy = counts->n_busy;
	row->has_futile = counts->n_futile != 0;
	row->futile = counts->n_futile;
	row->has_forwarded = counts->n_forwarded != 0;
	row->forwarded = counts->n_forwarded;
	row->has_proven = counts->n_proven != 0;
	row->proven = counts->n_proven;
	row->has_broken_kinds = counts->broken_kinds != 0;
	row->broken_kinds = counts->broken_kinds;
}

/* The message lives in `storage`. Returns NULL if the report is not present. */
static Meridian__ErrorReport *encode_error_report(const struct error_report *report,
						  struct packed_errors *storage)
{
	Meridian__ErrorReport *message = &storage->message;

	if (!report->is_present)
		return NULL;
	meridian__error_report__init(message);
	message->has_truncated = message->truncated = report->is_truncated;
	for (size_t i = 0; i < report->n_rows; i++) {
		encode_error_counts(&report->rows[i], &storage->rows[i]);
		storage->pointers[i] = &storage->rows[i];
		message->n_services += report->rows[i].all.failures > 0;
	}
	message->services = storage->pointers;
	message->witnesses = storage->pointers + message->n_services;
	message->n_witnesses = report->n_rows - message->n_services;
	return message;
}

static bool decode_error_rows(Meridian__ErrorCounts *const *rows, size_t n,
			      struct error_report *report)
{
	for (size_t i = 0; i < n; i++) {
		const Meridian__ErrorCounts *row = rows[i];
		struct error_counts counts = {
			.service = row->service,
			.load_rps = row->load_rps,
			.all = { row->requests, row->failures },
			.ignored = { row->network_requests - row->suspect_requests,
				     row->network_failures - row->suspect_failures },
			.n_slow = row->slow,
			.n_refused = row->refused,
			.n_busy = row->busy,
			.n_futile = row->futile,
			.n_forwarded = row->forwarded,
			.n_proven = row->proven,
			.broken_kinds = row->broken_kinds,
			.networks = row->networks,
			.failed_networks = row->failed_networks,
			.edge = row->edge,
		};

		if (!error_counts_valid(&counts))
			return false;
		error_report_add_row(report, &counts);
	}
	return true;
}

/* `report` must be zeroed. `message` may be NULL. Returns false if it is invalid. */
static bool decode_error_report(const Meridian__ErrorReport *message, struct error_report *report)
{
	if (!message)
		return true;
	report->is_present = true;
	report->is_truncated = message->truncated;
	return decode_error_rows(message->services, message->n_services, report) &&
	       decode_error_rows(message->witnesses, message->n_witnesses, report);
}

size_t fact_pack_load_within(const struct load_fact *load, size_t max, uint8_t *at)
{
	Meridian__LoadFact fact = MERIDIAN__LOAD_FACT__INIT;
	struct load_fact copy = *load;
	struct packed_errors errors;

	fact.requests_per_second = load->requests_per_second;
	fact.open_connections = load->open_connections;
	fact.has_busy_permille = load->busy_permille != 0;
	fact.busy_permille = load->busy_permille;
	fact.n_services = fact.n_services_rps = copy.n_services;
	fact.services = copy.services;
	fact.services_rps = copy.services_rps;
	fact.traffic = copy.traffic.counts;
	fact.n_traffic = N_TRAFFIC_COUNTS;
	while (fact.n_traffic > 0 && fact.traffic[fact.n_traffic - 1] == 0)
		fact.n_traffic--;
	fact.errors = encode_error_report(&copy.errors, &errors);
	while (copy.errors.n_rows && protobuf_c_message_get_packed_size(&fact.base) > max) {
		for (size_t n = 1 + copy.errors.n_rows / 8; n > 0; n--)
			error_report_shrink(&copy.errors);
		fact.errors = encode_error_report(&copy.errors, &errors);
	}
	return pb_pack(&fact.base, at, FACT_MAX_BYTES);
}

size_t fact_pack_load(const struct load_fact *load, uint8_t *at)
{
	return fact_pack_load_within(load, FACT_MAX_BYTES, at);
}

bool fact_unpack_load(struct pb_decoder *decoder, struct span bytes, struct load_fact *ret_load)
{
	const Meridian__LoadFact *fact =
		(void *)pb_unpack(decoder, &meridian__load_fact__descriptor, bytes);

	if (!fact || fact->n_services > FACT_LOAD_SERVICES ||
	    fact->n_services_rps != fact->n_services)
		return false;
	*ret_load = (struct load_fact){ .requests_per_second = fact->requests_per_second,
					.open_connections = fact->open_connections,
					.n_services = (uint32_t)fact->n_services };
	ret_load->busy_permille = MIN(fact->busy_permille, (uint32_t)MEMBER_MAX_BUSY_PERMILLE);
	for (size_t i = 0; i < fact->n_services; i++) {
		ret_load->services[i] = fact->services[i];
		ret_load->services_rps[i] = fact->services_rps[i];
	}
	for (size_t i = 0; i < fact->n_traffic && i < N_TRAFFIC_COUNTS; i++)
		ret_load->traffic.counts[i] = fact->traffic[i];
	return decode_error_report(fact->errors, &ret_load->errors);
}

size_t fact_pack_drain(bool draining, enum staleness staleness, uint8_t *at)
{
	Meridian__DrainFact fact = MERIDIAN__DRAIN_FACT__INIT;

	fact.draining = draining;
	fact.has_staleness = staleness != REPORT_FRESH;
	fact.staleness = staleness;
	return pb_pack(&fact.base, at, FACT_MAX_BYTES);
}

bool fact_unpack_drain(struct pb_decoder *decoder, struct span bytes, bool *ret_draining,
		       enum staleness *ret_staleness)
{
	const Meridian__DrainFact *fact =
		(void *)pb_unpack(decoder, &meridian__drain_fact__descriptor, bytes);

	if (!fact)
		return false;
	*ret_draining = fact->draining && fact->staleness != FACT_STALE_NOT_DRAINING;
	*ret_staleness = MIN(fact->staleness, (uint32_t)REPORT_STALE);
	return true;
}

enum { SECRET_BYTES = 1 + CRYPTO_KEY_BYTES };

size_t fact_pack_keyring(const struct keyring *keyring, uint8_t *at)
{
	Meridian__KeyringFact fact = MERIDIAN__KEYRING_FACT__INIT;
	uint8_t bytes[KEYRING_MAX_SECRETS][SECRET_BYTES];
	ProtobufCBinaryData secrets[KEYRING_MAX_SECRETS];

	MUST(keyring->n_secrets <= KEYRING_MAX_SECRETS);
	for (size_t i = 0; i < keyring->n_secrets; i++) {
		bytes[i][0] = keyring->secrets[i].id;
		memcpy(bytes[i] + 1, keyring->secrets[i].bytes, CRYPTO_KEY_BYTES);
		secrets[i] = pb_borrow(span_of(bytes[i], SECRET_BYTES));
	}
	fact.revision = keyring->revision;
	fact.use = keyring_nth(keyring, 0)->id;
	fact.secrets = secrets;
	fact.n_secrets = keyring->n_secrets;
	size_t len = pb_pack(&fact.base, at, FACT_MAX_BYTES);
	crypto_wipe(bytes, sizeof(bytes));
	return len;
}

bool fact_unpack_keyring(struct pb_decoder *decoder, struct span bytes, struct keyring *ret_keyring)
{
	const Meridian__KeyringFact *fact =
		(void *)pb_unpack(decoder, &meridian__keyring_fact__descriptor, bytes);

	if (!fact || fact->n_secrets > KEYRING_MAX_SECRETS || fact->use > UINT8_MAX)
		return false;
	struct keyring keyring = { .revision = fact->revision };
	for (size_t i = 0; i < fact->n_secrets; i++) {
		struct span secret = pb_span(&fact->secrets[i]);

		if (secret.len != SECRET_BYTES || secret.at[0] == 0 ||
		    keyring_find(&keyring, secret.at[0]))
			return false;
		keyring.secrets[i].id = secret.at[0];
		memcpy(keyring.secrets[i].bytes, secret.at + 1, CRYPTO_KEY_BYTES);
		keyring.n_secrets++;
	}
	const struct keyring_secret *used = keyring_find(&keyring, (uint8_t)fact->use);
	if (!used)
		return false;
	keyring.in_use = (size_t)(used - keyring.secrets);
	*ret_keyring = keyring;
	return true;
}
