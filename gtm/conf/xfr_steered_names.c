/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_steered_names: steered names in zone transfers. In a zone that has `primaries`, steering
 * replaces the primary's addresses at these names. In the version of a zone that secondaries
 * transfer, they have their `fallback` addresses.
 */
#include "core/base/arena.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/conf/signer_setup.h"
#include "gtm/conf/transfers_conf.h"
#include "gtm/zone/wire.h"

/* ---- as a secondary ---- */

struct soa_timers transferred_zone_timers(const struct zone *zone)
{
	enum { TIMERS_BYTES = 16 };
	const struct rrset_wire *soa = zone_node_rrset(zone_first(zone), DNS_TYPE_SOA);
	const uint8_t *timers = soa->bytes + soa->len - TIMERS_BYTES;
	int64_t refresh_s = MAX(wire_get_u32(timers), (uint32_t)SOA_MIN_TIMER_S);
	int64_t retry_s = MAX(wire_get_u32(timers + 4), (uint32_t)SOA_MIN_TIMER_S);
	int64_t expire_s = wire_get_u32(timers + 8);

	return (struct soa_timers){ refresh_s, retry_s, MAX(expire_s, refresh_s + retry_s),
				    expire_s };
}

int64_t transferred_zone_confirmed_s(const char *file)
{
	struct stat status;

	return disk_stat(file, &status) == 0 ? status.st_mtime : 0;
}

int transferred_zone_load(const struct gtm_conf *gtm, size_t i, const struct zone_source *file,
			  struct buf *errors, struct zone **ret_zone)
{
	const struct gtm_zone_conf *conf = &gtm->dns.zones[i];
	CLEANUP(free_drop) struct zone_steer_name *steer = gtm_signing_steered(gtm, i);
	struct zone_source source = *file;

	if (!steer)
		return err_new(-ENOMEM);
	source.steer = steer;
	source.n_steer = conf->n_steer;
	source.steering_replaces = true;
	int r = zone_load(&source, errors, ret_zone);
	if (r < 0 || !conf->n_steer || !zone_is_signed(*ret_zone))
		return err_pass(r);
	LOG_ERROR("zone.unsteered", kv_str("zone", conf->name),
		  kv_str("msg", "the primary signs this zone, so it is served unchanged and not "
				"steered; delegate the steered names to a zone of their own"));
	zone_free(TAKE(*ret_zone));
	source.n_steer = 0;
	return err_pass(zone_load(&source, errors, ret_zone));
}

/* ---- as a primary ---- */

struct view_errors {
	const char *zone;
	struct buf *errors;
};

static void on_secondary_view_error(struct zone_pos place, const char *why, void *arg)
{
	const struct view_errors *sink = arg;

	(void)place; /* the zone file itself was valid */
	buf_printf(sink->errors, "zone %s, in the version for secondaries: %s\n", sink->zone, why);
}

/* Appends the records of one name after the first `n`, and returns the new count. */
static size_t add_fallback_records(const struct gtm_steer_conf *steer,
				   const struct gtm_fallback_conf *fallback,
				   uint8_t wire[ZONE_MAX_NAME], struct zone_record *records,
				   size_t n)
{
	struct span name = span_of(wire, zone_name_from_text(steer->name, wire));

	for (size_t i = 0; i < fallback->n_addresses; i++) {
		struct span ip = addr_ip(&fallback->addresses[i]);
		records[n++] = (struct zone_record){
			.name = name,
			.type = ip.len == 4 ? DNS_TYPE_A : DNS_TYPE_AAAA,
			.ttl_s = (uint32_t)(steer->ttl_ms / MS_PER_S),
			.rdata = ip,
		};
	}
	return n;
}

static int collect_fallbacks(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
			     struct arena *arena, struct zone_static_source *source)
{
	size_t n_all = 0;

	for (size_t i = 0; i < gtm->n_fallback; i++)
		n_all += gtm->fallback[i].n_addresses;
	struct zone_record *records = arena_take(arena, (n_all + 1) * sizeof(*records));
	if (!records)
		return err_new(-ENOMEM);
	source->records = records;
	for (size_t i = 0; i < conf->n_steer; i++) {
		const struct gtm_fallback_conf *fallback =
			gtm_fallback_of(gtm, conf->steer[i].name);
		uint8_t *wire = fallback ? arena_take_bytes(arena, ZONE_MAX_NAME) : NULL;
		if (fallback && !wire)
			return err_new(-ENOMEM);
		if (fallback)
			source->n_records = add_fallback_records(&conf->steer[i], fallback, wire,
								 records, source->n_records);
	}
	return 0;
}

int gtm_transfers_make_static(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
			      const struct zone_signer *by, struct buf *errors, struct zone *zone)
{
	struct zone_signer signer = by ? *by : (struct zone_signer){ 0 };
	struct view_errors sink = { conf->name, errors };
	struct zone_static_source source = { .sign = by ? zone_sign : NULL,
					     .signer = &signer,
					     .on_error = on_secondary_view_error,
					     .arg = &sink };
	struct arena arena;

	if (conf->n_primaries && zone_is_signed(zone)) /* it is not steered */
		return 0;
	if (!conf->n_steer || !gtm_zone_allows_transfers(conf))
		return 0;
	signer.old = zone; /* most signatures can be reused */
	arena_init(&arena, SIZE_MAX);
	int r = collect_fallbacks(gtm, conf, &arena, &source);
	if (r == 0)
		r = zone_build_static(zone, &source);
	arena_fini(&arena);
	return r == -EINVAL ? 0 : err_pass(r);
}
