/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_zones: see the header. Whether a transferred zone is signed is up to its primary.
 */
#include "gtm/signed_zones.h"

#include <stdio.h>

#include "core/error.h"
#include "core/format.h"
#include "core/log.h"
#include "core/obj.h"
#include "gtm/sign/ledger.h"

enum { MAX_FILE_BYTES = 64 << 20, FILE_MODE = 0644 };

bool zone_is_signed(const struct zone *zone)
{
	if (zone_is_absent(zone))
		return false;
	const struct zone_node *apex = zone_first(zone);
	return zone_node_signatures(apex, zone_node_set(apex, DNS_TYPE_SOA)) != NULL;
}

/* False: this GTM has no place for state. */
static bool find_path(const struct gtm_conf *gtm, char path[SMALL_FILE_PATH_MAX])
{
	const char *directory = gtm->state_folder ? gtm->state_folder : gtm->cluster.conf.identity;

	if (directory)
		return small_file_path(directory, "signed-zones", path) == 0;
	return gtm->process.takeover && snprintf(path, SMALL_FILE_PATH_MAX, "%s.signed-zones",
						 gtm->process.takeover) < SMALL_FILE_PATH_MAX;
}

static int read_list(const char *path, struct buf *list)
{
	int r = small_file_check_plain(path);

	return r < 0 ? r : format_read(&format_plain, path, list);
}

/* ---- checking ------------------------------------------------------------------------------- */

/* The zone's configuration if the plan serves it unsigned without permission; else NULL. */
static const struct gtm_zone_conf *find_unsigned(const struct gtm_plan *plan, struct span name)
{
	const struct zone *zone = name.len ? zone_set_find(plan->zones, name) : NULL;

	if (!zone || !span_eq(zone_name(zone), name) || zone_is_absent(zone) ||
	    zone_is_signed(zone))
		return NULL;
	const struct gtm_zone_conf *conf = &plan->gtm->dns.zones[zone_index(zone)];
	return conf->allow_unsigned ? NULL : conf;
}

static void refuse(struct conf *conf, const struct gtm_zone_conf *zone)
{
	conf_fault(conf, &zone->name,
		   "zone %s was signed and would become unsigned, which breaks it while the parent "
		   "has a DS record. Restore `dnssec` or the signed file; or remove the DS, wait "
		   "for its TTL and set `allow_unsigned: true`",
		   zone->name);
}

static void check_served(const struct gtm_plan *plan, const struct zone_set *served)
{
	for (size_t i = 0; i < zone_set_n_zones(served); i++) {
		const struct zone *old = zone_set_at(served, i);
		const struct gtm_zone_conf *zone =
			zone_is_signed(old) ? find_unsigned(plan, zone_name(old)) : NULL;

		if (zone && (!zone->n_primaries || gtm_signing_of(old)))
			refuse(plan->conf, zone);
	}
}

static void check_list(const struct gtm_plan *plan, struct span list)
{
	char text[ZONE_MAX_NAME + 1];
	uint8_t wire[ZONE_MAX_NAME];
	struct span line;

	while (span_cut(&list, '\n', &line)) {
		snprintf(text, sizeof(text), "%.*s", SPAN_FMT(line));
		const struct gtm_zone_conf *zone =
			find_unsigned(plan, span_of(wire, zone_name_from_text(text, wire)));
		if (zone && !zone->n_primaries)
			refuse(plan->conf, zone);
	}
}

/* Release 0.1.0 writes no list. Its stored signatures may be of any age, so they only warn. */
static void check_stored_signatures(const struct gtm_plan *plan)
{
	for (size_t i = 0; plan->gtm->state_folder && i < zone_set_n_zones(plan->zones); i++) {
		struct span name = zone_name(zone_set_at(plan->zones, i));
		const struct gtm_zone_conf *zone = find_unsigned(plan, name);
		struct ledger *ledger = zone ? ledger_recall(plan->gtm->state_folder, name) : NULL;

		if (ledger)
			conf_warn(plan->conf, &zone->name,
				  "zone %s is unsigned, but `state_folder` has signatures of it: "
				  "restore `dnssec` if the parent has a DS record, or set "
				  "`allow_unsigned: true`",
				  zone->name);
		ledger_free(ledger);
	}
}

void signed_zones_check(const struct gtm_plan *plan, const struct zone_set *served)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf list;

	buf_init(&list, MAX_FILE_BYTES);
	if (served)
		check_served(plan, served);
	else if (find_path(plan->gtm, path) && read_list(path, &list) == 0)
		check_list(plan, buf_span(&list));
	else
		check_stored_signatures(plan);
}

/* ---- saving --------------------------------------------------------------------------------- */

void signed_zones_save(const struct gtm_conf *first, const struct gtm_plan *plan)
{
	char path[SMALL_FILE_PATH_MAX], name[ZONE_MAX_NAME + 1];
	CLEANUP(buf_fini) struct buf list;
	CLEANUP(buf_fini) struct buf saved;

	buf_init(&list, MAX_FILE_BYTES);
	buf_init(&saved, MAX_FILE_BYTES);
	if (!find_path(first, path))
		return;
	for (size_t i = 0; i < zone_set_n_zones(plan->zones); i++) {
		const struct zone *zone = zone_set_at(plan->zones, i);
		if (zone_is_signed(zone) && !plan->gtm->dns.zones[i].n_primaries)
			buf_printf(&list, "%s\n",
				   zone_name_to_text(zone_name(zone), name, sizeof(name)));
	}
	(void)read_list(path, &saved); /* a missing file is an empty list */
	if (span_eq(buf_span(&list), buf_span(&saved)))
		return;
	int r = list.failed ? -ENOMEM
			    : format_write(&format_plain, path, buf_span(&list), FILE_MODE);
	if (r < 0)
		LOG_WARN("dnssec.unsaved", kv_str("file", path), kv_err(r),
			 kv_str("msg",
				"cannot save the list of signed zones, so a restart cannot tell "
				"whether a zone loses its signatures; make the directory "
				"writable for process.user"));
}
