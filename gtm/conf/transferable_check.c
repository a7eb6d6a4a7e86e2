/* SPDX-License-Identifier: Apache-2.0
 *
 * transferable_check: reads the version of the zone that secondaries get, so that it also sees
 * dynamic records, fallback addresses and signatures.
 */
#include "gtm/conf/transferable_check.h"

#include "core/base/obj.h"
#include "gtm/zone/nsec3_hash.h"
#include "gtm/zone/rdata_check.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/zone_build.h"

enum {
	TYPE_SIG = 24,
	BIND_MAX_RECORDS = 100,
	/* Uncompressed, with 2 bytes per record. BIND stores 65,512, and a record must also fit
	 * into a message with the question, its owner and TSIG. */
	MAX_RRSET_BYTES = 64800,
	MAX_WARNINGS = 20,
};

struct transferable_scan {
	struct conf *conf;
	const struct gtm_zone_conf *zone_conf;
	const struct zone *zone;
	const struct zone *file;       /* without the dynamic records; NULL: the zone has none */
	const struct zone_set *served; /* NULL: at a start */
	unsigned n_warnings;
	bool has_invalid;
	uint8_t packet[RRSET_READ_BYTES], rdata[UINT16_MAX];
};

unsigned transferable_max_records(const struct gtm_zone_conf *zone)
{
	return zone->max_records_per_type ?: gtm_zone_allows_transfers(zone) ? BIND_MAX_RECORDS : 0;
}

static bool is_nsec3_label(struct span labels)
{
	const struct span digits = SPAN_LIT("0123456789abcdefghijklmnopqrstuv");
	bool is_hash = labels.len && labels.at[0] == NSEC3_LABEL - 1;

	for (size_t i = 1; is_hash && i < NSEC3_LABEL; i++)
		is_hash = span_find(digits, labels.at[i]) < digits.len;
	return is_hash;
}

/* `labels` is the owner without the zone's name. */
static const char *rrset_owner_problem(struct span labels, uint16_t type)
{
	if (type == DNS_TYPE_SOA && labels.len)
		return "only the zone's apex has an SOA";
	if (type == DNS_TYPE_DS && !labels.len)
		return "the DS of this zone belongs in the parent zone";
	if (type == DNS_TYPE_NS && span_starts(labels, SPAN_LIT("\1*")))
		return "a wildcard cannot be delegated (RFC 4592 4.2)";
	if (type == DNS_TYPE_NSEC3 && !is_nsec3_label(labels))
		return "the name must start with a hash of 32 base32hex digits";
	return NULL;
}

static const char *transferred_rrset_problem(struct transferable_scan *scan,
					     const struct zone_node *node,
					     const struct rrset_wire *set)
{
	const char *problem = rrset_owner_problem(span_of(node->name, node->name_len), set->type);
	struct rrset_reader reader;
	size_t len, n_bytes = 0;

	if (set->type == RDATA_TYPE_RESINFO && set->n_records > 1)
		return "a name can have only one RESINFO record";
	rrset_read_begin(&reader, zone_name(scan->zone), set, scan->packet);
	while (!problem && rrset_read_next(&reader, scan->rdata, &len)) {
		n_bytes += 2 + len;
		problem = n_bytes > MAX_RRSET_BYTES
				  ? "the RRset is too large for a zone transfer"
				  : rdata_check(set->type, span_of(scan->rdata, len));
	}
	return problem;
}

static const char *scanned_name_text(const struct transferable_scan *scan,
				     const struct zone_node *node, char text[ZONE_MAX_NAME + 1])
{
	uint8_t name[ZONE_MAX_NAME];

	return zone_name_to_text(zone_node_name(scan->zone, node, name), text, ZONE_MAX_NAME + 1);
}

/* Whether another version of the zone has a problem in the same RRset. */
static bool shares_problem(struct transferable_scan *scan, const struct zone *other,
			   const struct zone_node *node, uint16_t type)
{
	uint8_t name[ZONE_MAX_NAME];

	node = zone_exact(other, zone_node_name(scan->zone, node, name));
	const struct rrset_wire *set = node ? zone_node_rrset(node, type) : NULL;
	return set && transferred_rrset_problem(scan, node, set);
}

static bool is_added_by_reload(struct transferable_scan *scan, const struct zone_node *node,
			       uint16_t type)
{
	if (!scan->served)
		return false;
	const struct zone *old = zone_set_exact(scan->served, zone_name(scan->zone));
	return !old || zone_is_absent(old) || !shares_problem(scan, zone_static(old), node, type);
}

/* Only a reload that adds the record to the file is refused, and then the previous zone stays. A
 * refused start would end DNS for all zones, and other records arrive while the GTM runs. */
static void report_invalid_rrset(struct transferable_scan *scan, const struct zone_node *node,
				 uint16_t type, const char *problem)
{
	const struct gtm_zone_conf *zone = scan->zone_conf;
	char name[ZONE_MAX_NAME + 1], type_text[ZONE_TYPE_TEXT], text[4 * ZONE_MAX_NAME];
	bool is_dynamic = scan->file && !zone_type_is_generated(type) &&
			  !shares_problem(scan, scan->file, node, type);

	scan->has_invalid = true;
	snprintf(text, sizeof(text), "%s %s: %s; BIND secondaries can reject the zone: %s",
		 scanned_name_text(scan, node, name), zone_type_text(type, type_text), problem,
		 is_dynamic ? "use `meridianctl record delete`" : "correct or remove the record");
	if (!is_dynamic && !zone->n_primaries && transferable_max_records(zone) &&
	    is_added_by_reload(scan, node, type))
		conf_refuse(scan->conf, &zone->file, "it is served", "%s", text);
	else if (scan->n_warnings++ < MAX_WARNINGS)
		conf_warn(scan->conf, &zone->file, "%s", text);
}

/* The limits get only warnings, because other servers have none, and BIND's can be raised. */
static void check_transferred_node(struct transferable_scan *scan, const struct zone_node *node)
{
	const struct rrset_wire *set = zone_first_rrset(node);
	unsigned max_records = transferable_max_records(scan->zone_conf), n_types = 0;
	char name[ZONE_MAX_NAME + 1], type[ZONE_TYPE_TEXT];

	for (unsigned i = 0; i < node->n_rrsets; i++, set = rrset_next(set)) {
		const char *problem = transferred_rrset_problem(scan, node, set);

		if (problem)
			report_invalid_rrset(scan, node, set->type, problem);
		if (max_records && set->n_records > max_records &&
		    scan->n_warnings++ < MAX_WARNINGS)
			conf_warn(scan->conf, &scan->zone_conf->file,
				  "%s %s has %u records, and BIND secondaries reject a zone with "
				  "more than %u: "
				  "remove some, or raise `max_records_per_type` here and in BIND",
				  scanned_name_text(scan, node, name),
				  zone_type_text(set->type, type), set->n_records, max_records);
		/* BIND counts each type that a signature covers. */
		n_types += set->type == TYPE_SIG ? set->n_records : 1;
	}
	if (max_records && n_types > UPDATE_MAX_TYPES && scan->n_warnings++ < MAX_WARNINGS)
		conf_warn(scan->conf, &scan->zone_conf->file,
			  "%s has %u types, counting signatures, and BIND secondaries reject a "
			  "zone with more "
			  "than %d: remove some, or raise max-types-per-name in BIND",
			  scanned_name_text(scan, node, name), n_types, UPDATE_MAX_TYPES);
}

void transferable_check(const struct gtm_config *config, size_t i, const struct zone_set *served)
{
	const struct gtm_zone_conf *zone_conf = &config->gtm->dns.zones[i];
	const struct zone *zone = zone_static(zone_set_at(config->zones, i));

	/* A reload shares the block of an unchanged zone file. */
	const uint32_t limit = zone->input_hash ? transferable_max_records(zone_conf) + 1 : 0;

	if (zone_is_absent(zone) || (limit && zone->block_owner->passed_limit == limit))
		return;
	CLEANUP(free_drop) struct transferable_scan *scan = malloc(sizeof(*scan));
	if (!scan) {
		conf_error(config->conf, &zone_conf->file,
			   "the zone cannot be checked: out of memory");
		return;
	}
	scan->conf = config->conf;
	scan->zone_conf = zone_conf;
	scan->zone = zone;
	scan->file = config->dynamic[i] ? config->dynamic[i]->file : NULL;
	scan->served = served;
	scan->n_warnings = 0;
	scan->has_invalid = false;
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node))
		check_transferred_node(scan, node);
	if (limit && !scan->n_warnings && !scan->has_invalid)
		zone->block_owner->passed_limit = limit;
	if (scan->n_warnings > MAX_WARNINGS)
		conf_warn(config->conf, &zone_conf->file,
			  "%u more warnings about BIND secondaries are not shown",
			  scan->n_warnings - MAX_WARNINGS);
}
