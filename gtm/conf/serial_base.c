/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/serial_base.h"

#include "core/base/error.h"
#include "core/log/log.h"
#include "core/state/saved_state.h"
#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/conf/key_store.h"
#include "gtm/conf/transfers_conf.h"
#include "gtm/dnssec/soa_serial.h"
#include "gtm/dnssec/zone_update_incremental.h"
#include "gtm/zone/ixfr_history.h"
#include "gtm/zone/zone_digest.h"

enum { MAX_FILE_BYTES = 64 << 20 };

#define SERIAL_BASE_FILE "serials.json"
#define SAVED_FORMAT     "{s:I, s:I, s:I, s:I, s:b, s:b}"

/* What the zone was before this load. */
struct serial_past {
	struct serial_base was;
	const struct zone *zone; /* NULL: it is not served */
	uint32_t serial;
};

static uint32_t newer_serial(uint32_t a, uint32_t b)
{
	return zone_serial_is_newer(b, a) ? b : a;
}

static bool is_serial_chosen(const struct serial_base *s)
{
	return s->is_dynamic || s->has_clock || s->base != s->file_serial;
}

static int compare_serial_rows(const void *a, const void *b)
{
	return memcmp(a, b, SERIAL_BASE_ROW_BYTES);
}

void serial_base_sort(struct buf *rows)
{
	if (rows->len)
		qsort(rows->at, rows->len / SERIAL_BASE_ROW_BYTES, SERIAL_BASE_ROW_BYTES,
		      compare_serial_rows);
}

uint32_t serial_base_newest(const struct serial_base *own, struct span rows)
{
	uint32_t newest = own->base;
	size_t low = 0, high = rows.len / SERIAL_BASE_ROW_BYTES;

	while (low < high) {
		size_t middle = low + (high - low) / 2;
		struct cursor row = cursor_over(span_from(rows, middle * SERIAL_BASE_ROW_BYTES));

		if (cursor_u64(&row) < own->source)
			low = middle + 1;
		else
			high = middle;
	}
	struct cursor c = cursor_over(span_from(rows, low * SERIAL_BASE_ROW_BYTES));
	while (c.rest.len >= SERIAL_BASE_ROW_BYTES && cursor_u64(&c) == own->source)
		newest = newer_serial(newest, cursor_u32(&c));
	return newest;
}

/* ---- the file ---- */

static json_t *read_saved_serials(const char *path)
{
	CLEANUP(buf_fini) struct buf text;
	CLEANUP(json_drop) json_t *root = NULL;
	char error[200];

	buf_init(&text, MAX_FILE_BYTES);
	if (small_file_check_regular(path) < 0 || state_file_load(&state_json, path, &text) < 0)
		return json_object();
	root = json_from(buf_span(&text), MAX_FILE_BYTES, error, sizeof(error));
	if (json_is_object(json_object_get(root, "zones")))
		return json_incref(json_object_get(root, "zones"));
	LOG_WARN("saved.wrong", kv_str("file", path),
		 kv_str("msg", "the saved SOA serials are damaged and ignored; check that no "
			       "secondary has a higher serial than this GTM"));
	return json_object();
}

json_t *serial_base_load(const struct gtm_conf *gtm)
{
	const char *dir = key_store_state(gtm);
	char path[SMALL_FILE_PATH_MAX];

	return dir && small_file_path(dir, SERIAL_BASE_FILE, path) == 0 ? read_saved_serials(path)
									: json_object();
}

/* A removed zone stays listed, because an undo may bring it back. The saved serial excludes the
 * sequence, which is in the journal. */
void serial_base_save(const struct gtm_config *config)
{
	char path[SMALL_FILE_PATH_MAX];

	if (saved_path(SAVED_IN_STATE_OR_IDENTITY, SERIAL_BASE_FILE, path) < 0)
		return;
	CLEANUP(json_drop) json_t *saved = read_saved_serials(path);
	CLEANUP(json_drop)
	json_t *zones = json_copy(disk_call_hung() ? config->saved_serials : saved);
	char name[ZONE_MAX_NAME * 4];

	for (size_t i = 0; i < zone_set_n_zones(config->zones); i++) {
		const struct serial_base *s = &config->serials[i];
		const struct zone *zone = zone_set_at(config->zones, i);
		uint32_t sequence =
			s->is_dynamic ? (uint32_t)config->dynamic[i]->served_sequence : 0;

		zone_name_to_text(zone_name(zone), name, sizeof(name));
		if (!s->may_rise)
			json_object_del(zones, name);
		else
			json_object_set_new(
				zones, name,
				json_pack(SAVED_FORMAT, "source", (json_int_t)s->source, "file",
					  (json_int_t)s->file_serial, "base", (json_int_t)s->base,
					  "serial", (json_int_t)(zone_serial(zone) - sequence),
					  "dynamic", s->is_dynamic, "clock", s->has_clock));
	}
	if (json_equal(saved, zones))
		return;
	CLEANUP(json_drop) json_t *root = json_pack("{s:i, s:O}", "version", 1, "zones", zones);
	int r = root ? state_file_save_json(&state_json, path, root) : -ENOMEM;
	if (r < 0 && r != -FORMAT_ENEWER)
		LOG_WARN("zone.serial_unsaved", kv_str("file", path), kv_err(r),
			 kv_str("msg", "cannot save the SOA serials, so a restart may lower them; "
				       "make the directory writable for process.user"));
}

static bool find_saved_serial(const struct gtm_config *config, size_t i, struct span apex,
			      struct serial_past *past)
{
	char name[ZONE_MAX_NAME * 4];
	json_t *row =
		json_object_get(config->saved_serials, zone_name_to_text(apex, name, sizeof(name)));
	json_int_t source, file, base, serial;
	int is_dynamic, has_clock;

	if (json_unpack(row, SAVED_FORMAT, "source", &source, "file", &file, "base", &base,
			"serial", &serial, "dynamic", &is_dynamic, "clock", &has_clock) < 0)
		return false;
	past->was = (struct serial_base){ (uint64_t)source, (uint32_t)file, (uint32_t)base,
					  .is_dynamic = is_dynamic, .has_clock = has_clock };
	past->serial = (uint32_t)serial;
	if (has_clock &&
	    !config->serials[i].has_clock) /* updates have advanced it since the save */
		past->serial =
			newer_serial(past->serial, past->was.base + soa_serial_clock(time(NULL)));
	if (is_dynamic)
		past->serial +=
			(uint32_t)(config->dynamic[i]
					   ? config->dynamic[i]->served_sequence
					   : dynamic_zone_unused_sequence(config->gtm, apex));
	return true;
}

/* ---- a load ---- */

static bool find_served_serial(const struct gtm_config_served *served, struct span apex,
			       struct serial_past *past)
{
	const struct zone *zone = served->serials ? zone_set_exact(served->zones, apex) : NULL;

	if (!zone || zone_is_absent(zone))
		return false;
	*past = (struct serial_past){ served->serials[zone_index(zone)], zone, zone_serial(zone) };
	if (!served->is_on_trial)
		past->was.rollback_source = 0;
	if (!past->was.source)
		past->was.base = past->was.file_serial = past->serial;
	return true;
}

/* It omits the transfer settings, because only some GTMs may have secondaries. */
static uint64_t hash_zone_source(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
				 const struct zone *file)
{
	uint64_t hash = hash_fixed(zone_name(file), zone_digest(file) + zone_serial(file));

	if (conf->dnssec.set)
		hash = hash_fixed(zone_name(file), hash + (uint64_t)conf->dnssec.max_zone_ttl_ms);
	for (size_t i = 0; i < conf->n_steer; i++) {
		const struct gtm_steer_conf *steer = &conf->steer[i];
		const struct gtm_fallback_conf *fallback = gtm_transfers_fallback(gtm, steer);
		uint64_t seed = hash_fixed(span_str(steer->name), (uint64_t)steer->ttl_ms);

		hash += seed;
		for (size_t k = 0; fallback && k < fallback->n_addresses; k++)
			hash += hash_fixed(addr_ip(&fallback->addresses[k]), seed);
	}
	return hash | 1;
}

/* `added` is what the served serial has beyond the base. */
static void raise_serial_base(struct serial_base *is, const struct serial_past *past,
			      uint32_t added)
{
	const struct serial_base *was = &past->was;
	bool is_edited = is->source != was->source;
	uint32_t least = past->serial + (is_edited || (was->is_dynamic && !is->is_dynamic));

	is->base = newer_serial(was->base + is_edited, is->file_serial);
	if (!(past->zone && was->has_clock && is->has_clock)) /* else the signer exceeds it */
		is->base = newer_serial(least - added, is->base);
}

static void continue_serial(struct serial_base *is, const struct serial_past *past, uint32_t added)
{
	const struct serial_base *was = &past->was;
	bool is_chosen = is_serial_chosen(is) || is_serial_chosen(was);

	if (!is_chosen && is->source == was->rollback_source && !zone_history_was_sent(past->zone))
		return; /* no secondary has the version that is rolled back */
	is->rollback_source = was->source;
	if (is->may_rise && (is_chosen || !zone_serial_is_newer(is->file_serial, past->serial))) {
		raise_serial_base(is, past, added);
		return;
	}
	is->highest = was->has_fallen ? was->highest : past->serial;
	is->has_fallen = was->has_fallen ? !zone_serial_is_newer(is->base, is->highest)
					 : zone_serial_is_newer(is->highest, is->base);
}

int serial_base_choose(struct gtm_config *config, size_t i, const struct gtm_config_served *served,
		       const struct zone_signer *signer, struct zone **zone)
{
	const struct gtm_zone_conf *conf = &config->gtm->dns.zones[i];
	struct dynamic_zone *dynamic = config->dynamic[i];
	const struct zone *file = dynamic ? dynamic->file : *zone;
	uint32_t sequence = dynamic ? (uint32_t)dynamic->served_sequence : 0;
	struct serial_base *is = &config->serials[i];
	struct serial_past past = { 0 };

	if (conf->n_primaries)
		return 0;
	*is = (struct serial_base){ hash_zone_source(config->gtm, conf, file), zone_serial(file),
				    zone_serial(file), .is_dynamic = dynamic != NULL,
				    .has_clock = signer && signer->bumps_serial };
	bool has_past = find_served_serial(served, zone_name(file), &past) ||
			find_saved_serial(config, i, zone_name(file), &past);
	bool has_zonemd = zone_node_rrset(zone_first(file), DNS_TYPE_ZONEMD) &&
			  !gtm_transfers_need_static(conf, file);

	is->is_sealed = !is_serial_chosen(is) && ((!signer && zone_is_signed(file)) || has_zonemd);
	is->may_rise = !is->is_sealed && (is_serial_chosen(is) || gtm_zone_allows_transfers(conf) ||
					  is_serial_chosen(&past.was));
	if (has_past)
		continue_serial(
			is, &past,
			sequence + (signer && is->has_clock ? soa_serial_clock(signer->now_s) : 0));
	is->has_fallen &= gtm_zone_allows_transfers(conf);
	if (dynamic)
		dynamic_zone_set_base(dynamic, (struct dynamic_base){ is->source, is->base });
	if (is->base == is->file_serial)
		return 0;
	const struct zone_update update = { .serial = is->base + sequence,
					    .signer = signer,
					    .is_initial = true };
	char reason[ZONE_UPDATE_REASON_MAX];
	struct zone *raised;
	int r = zone_update(*zone, &update, reason, &raised);
	if (r < 0)
		return err_pass(r);
	zone_free(*zone);
	*zone = raised;
	return 0;
}
