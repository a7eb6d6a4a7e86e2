/* SPDX-License-Identifier: Apache-2.0
 *
 * route53: the findings, and the choice between zone file records and a steered name for each
 * group.
 */
#include "ctl/import/route53.h"

#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>

enum { MAX_REASON_BYTES = 500, MAX_NOTE_NAMES_BYTES = 200, MAX_ALIAS_ADDRESSES = 16 };

static const char OWNERSHIP_NOTE[] =
	"these ownership records have a routing policy or share a name with a CNAME, so they are "
	"left out (merged if encrypted), and external-dns no longer manages their "
	"names; see docs/guides/dns/external-dns-octodns.md";

void route53_init(struct route53 *r53)
{
	*r53 = (struct route53){ .index = json_object(),
				 .check_configs = json_object(),
				 .hosts = json_object(),
				 .notes = json_object(),
				 .zone_sources = json_array(),
				 .steer_sources = json_array() };
	import_init(&r53->import, NULL);
	buf_init(&r53->zone, ROUTE53_MAX_FILE_BYTES);
	buf_init(&r53->steer, IMPORT_MAX_OUTPUT_BYTES);
}

void route53_fini(struct route53 *r53)
{
	json_t *owned[] = { r53->records.items, r53->records.lines, r53->checks.items,
			    r53->checks.lines,  r53->index,         r53->check_configs,
			    r53->notes,         r53->zone_sources,  r53->steer_sources,
			    r53->hosts };

	for (size_t i = 0; i < ARRAY_LEN(owned); i++)
		json_decref(owned[i]);
	buf_fini(&r53->zone);
	buf_fini(&r53->steer);
	import_fini(&r53->import);
}

/* ---- findings ---- */

void route53_report(struct route53 *r53, const struct route53_set *set, enum finding_kind kind,
		    const char *text)
{
	const struct directive place = { .name = "",
					 .file = r53->records.file ? r53->records.file
								   : r53->checks.file,
					 .line = set && set->line ? set->line : 1 };

	if (set)
		import_report(&r53->import, &place, kind, "%.255s %.10s%s: %s", set->group->name,
			      set->group->type,
			      set->identifier
				      ? import_printf(&r53->import, " \"%.128s\"", set->identifier)
				      : "",
			      text);
	else
		import_report(&r53->import, &place, kind, "%s", text);
}

void route53_reject(struct route53 *r53, const struct route53_set *set, const char *fmt, ...)
{
	char text[MAX_REASON_BYTES];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	route53_report(r53, set, FINDING_ERROR, text);
	set->group->is_omitted = true;
}

void route53_note(struct route53 *r53, const struct route53_group *group, const char *text)
{
	if (!json_object_get(r53->notes, text))
		(void)json_object_set_new_nocheck(r53->notes, text, json_object());
	(void)json_object_set_new_nocheck(json_object_get(r53->notes, text), group->name,
					  json_integer(group->sets->line));
}

void route53_report_notes(struct route53 *r53)
{
	const char *text, *name;
	json_t *names, *line;

	json_object_foreach (r53->notes, text, names) {
		struct directive place = { .name = "", .file = r53->records.file };
		size_t n_more = json_object_size(names);
		const char *list = "";

		json_object_foreach (names, name, line) {
			if (!*list)
				place.line = (unsigned)json_integer_value(line);
			else if (strlen(list) + strlen(name) > MAX_NOTE_NAMES_BYTES)
				break;
			list = import_printf(&r53->import, "%s%s%s", list, *list ? ", " : "", name);
			n_more--;
		}
		import_report(&r53->import, &place, FINDING_WARNING, "%s%s: %s", list,
			      n_more ? import_printf(&r53->import, " and %zu more", n_more) : "",
			      text);
	}
}

/* ---- the zone file ---- */

static void add_zone_line(struct route53 *r53, const struct route53_group *group, uint32_t ttl_s,
			  const char *type, const char *data)
{
	int len = (int)(strlen(group->name) - strlen(r53->apex));

	buf_printf(&r53->zone, "%-23.*s %6u IN %-5s %s\n", len ? len - 1 : 1,
		   len ? group->name : "@", ttl_s, type, data);
	(void)json_array_append_new(r53->zone_sources,
				    json_sprintf("%s %s", group->name, group->type));
}

static void add_static_records(struct route53 *r53, const struct route53_group *group)
{
	const struct route53_group *source = group;

	while (source->sets->answer.nested)
		source = source->sets->answer.nested;
	EACH_SET (source, set) {
		const struct route53_set *records = set->answer.records;
		for (size_t i = 0; i < records->n_values && import_step(&r53->import, 1); i++)
			add_zone_line(r53, group, records->ttl_s, group->type,
				      records->group == group
					      ? records->values[i]
					      : import_printf(&r53->import, "%s ; a copy of %s",
							      records->values[i],
							      records->group->name));
	}
}

/* The name to which an ALIAS record could point in place of this address group, or NULL. */
static const char *alias_record_target(const struct route53 *r53, const struct route53_group *group)
{
	const struct route53_answer *answer = &group->sets->answer;
	const struct route53_group *target =
		answer->records ? answer->records->group : answer->nested;

	if (group->plan.is_routed || group->plan.is_nested || !route53_is_address(group) ||
	    target == group)
		return NULL;
	if (!target)
		return answer->host;
	bool adds_family = route53_other_family(r53, target) && !route53_other_family(r53, group);
	bool is_too_large = answer->records && answer->records->n_values > MAX_ALIAS_ADDRESSES;
	return adds_family || is_too_large ? NULL : target->name;
}

static bool is_static_group(const struct route53_group *group)
{
	return !word_list_has("A AAAA CNAME", group->type) ||
	       (!group->plan.is_routed && !group->plan.is_nested && group->sets->answer.records);
}

/* The target of the one ALIAS record that replaces both families, or NULL. */
static const char *common_alias_target(const struct route53 *r53, const struct route53_group *group)
{
	const struct route53_group *other = route53_other_family(r53, group);
	const char *target = alias_record_target(r53, group);

	return !other || span_eq(span_str(target), span_str(alias_record_target(r53, other)))
		       ? target
		       : NULL;
}

bool route53_leads_to_steered(struct route53 *r53, const char *value, unsigned depth)
{
	static const char *const types[] = { "CNAME", "A", "AAAA" };
	const char *name = import_copy(
		&r53->import,
		span_of(value, strlen(value) - span_ends(span_str(value), SPAN_LIT("."))));

	for (size_t i = 0; i < ARRAY_LEN(types) && depth < IMPORT_MAX_DEPTH; i++) {
		const struct route53_group *group = route53_find_target(r53, name, types[i]);
		if (!group || group->is_omitted)
			continue;
		const char *next = common_alias_target(r53, group);
		if (!next && !is_static_group(group))
			return true;
		if (next || !route53_is_address(group))
			return route53_leads_to_steered(
				r53, next ? next : group->sets->answer.records->values[0],
				depth + 1);
	}
	return false;
}

/* ---- aliases to a CDN ---- */

/* The group whose steered name answers for an address group, or NULL for a simple alias. */
static struct route53_group *answering_group(struct route53 *r53, struct route53_group *group)
{
	struct route53_group *steered =
		common_alias_target(r53, group) ? group->sets->answer.nested : group;

	if (steered)
		(void)route53_steered_name(r53, steered);
	return steered;
}

/* Whether the name answers with a CNAME, so that the client's resolver looks the CDN up. */
static bool becomes_cname(struct route53 *r53, const char *name)
{
	struct route53_group *group = route53_group(r53, name, "A");

	group = group && !group->is_omitted ? group : route53_group(r53, name, "AAAA");
	if (!group || group->is_omitted || !group->plan.reaches_cdn ||
	    !route53_allows_cname(r53, group))
		return false;
	const struct route53_group *steered = answering_group(r53, group);
	return !steered || steered->plan.is_cname;
}

static void note_cdn_differences(struct route53 *r53, struct route53_group *group)
{
	bool is_cname = becomes_cname(r53, group->name), has_values = false;

	if (!route53_is_address(group)) {
		EACH_SET (group, set)
			has_values |= !set->answer.is_cdn;
		if (!is_cname || has_values)
			route53_report(r53, group->sets, FINDING_WARNING,
				       "left out, because only a CNAME gives CloudFront's HTTPS "
				       "records; clients connect without them");
		return;
	}
	const struct route53_group *steered = answering_group(r53, group);
	/* Not a note, which names only the first records. */
	if (!is_cname || (steered && steered->plan.flattens_cdn))
		route53_report(r53,
			       &(struct route53_set){ .group = group, .line = group->sets->line },
			       FINDING_WARNING,
			       "every client gets the CloudFront location nearest to the GTM; a "
			       "CNAME keeps the client's, but needs a name below the apex with no "
			       "other records, and the same routing for A and AAAA");
	if (is_cname && !route53_other_family(r53, group))
		route53_note(r53, group,
			     "a CNAME to CloudFront gives both A and AAAA if its target has them, "
			     "but Route 53 answered only one");
}

/* ---- one name and type ---- */

static void add_alias_record(struct route53 *r53, const struct route53_group *group,
			     const char *target)
{
	const struct route53_group *other = route53_other_family(r53, group),
				   *last = other ?: group;
	const struct route53_group *via = route53_group(r53, group->sets->alias, group->type);
	bool adds_family = !other && group->sets->answer.host;

	/* An alias to an ALIAS record, such as www to the apex, follows its later changes. */
	if (via && strcmp(group->sets->alias, last->sets->alias) == 0 &&
	    !route53_other_family(r53, via) == !other &&
	    span_eq(span_str(via->sets->alias), span_str(target)) && common_alias_target(r53, via))
		target = via->name;
	add_zone_line(r53, group, MAX(group->sets->answer.ttl_s, last->sets->answer.ttl_s), "ALIAS",
		      import_printf(&r53->import, "%s.%s%s", target,
				    adds_family ? " ; Route 53 answered only " : "",
				    adds_family ? group->type : ""));
	if (adds_family)
		route53_note(r53, group,
			     "an ALIAS answers both A and AAAA if its target has them, but "
			     "Route 53 answered only one; to keep that, use a steered name "
			     "with `family`");
}

/* Translates the A and AAAA groups of a name together. */
static void translate_record_group(struct route53 *r53, struct route53_group *group)
{
	const struct route53_group *other = route53_other_family(r53, group),
				   *last = other ? other : group;
	const char *target = common_alias_target(r53, group);
	bool reaches_cdn = group->plan.reaches_cdn;

	if (reaches_cdn && (last >= group || !other->plan.reaches_cdn))
		note_cdn_differences(r53, group);
	bool yields_to_cname = group->is_only_ownership && becomes_cname(r53, group->name);
	if (group->has_ownership && (group->is_merged || yields_to_cname))
		route53_note(r53, group, OWNERSHIP_NOTE);
	if (last < group || (reaches_cdn && !route53_is_address(group)) || yields_to_cname)
		return;
	if (target && becomes_cname(r53, group->name)) {
		const struct route53_group *steered = answering_group(r53, group);

		add_zone_line(r53, group, group->sets->answer.ttl_s, "CNAME",
			      import_printf(&r53->import, "%s.",
					    steered ? steered->plan.steered_name : target));
	} else if (target) {
		add_alias_record(r53, group, target);
	} else if (is_static_group(group) && is_static_group(last)) {
		add_static_records(r53, group);
		if (other)
			add_static_records(r53, other);
	} else {
		route53_steer(r53, group);
	}
}

/* ---- gtm.yaml ---- */

/* The bundled database, in this program's installation prefix or source tree. */
static json_t *find_country_database(struct import *import)
{
	static const char *const places[] = { "../share/meridian", "../../../deploy/geo" };
	CLEANUP(free_drop) char *self = realpath("/proc/self/exe", NULL);
	const char *directory = self ? dirname(self) : NULL;

	for (size_t i = 0; directory && i < ARRAY_LEN(places); i++) {
		CLEANUP(free_drop)
		char *path = realpath(
			import_printf(import, "%s/%s/country.mmdb", directory, places[i]), NULL);
		if (path)
			return json_string_nocheck(path);
	}
	return json_string("/usr/share/meridian/country.mmdb");
}

void route53_print_settings(struct route53 *r53, const char *zone_file, struct buf *out)
{
	CLEANUP(json_drop)
	json_t *name = json_string(r53->apex), *database = find_country_database(&r53->import);

	buf_add_str(out, "node: {name: gtm-1, region: " ROUTE53_GTM_REGION "}\n");
	if (r53->steer.len)
		buf_add_str(out, "steering:  # as in Route 53, a recovered endpoint gets all its "
				 "clients back at once\n"
				 "  health: {min_share: 1, failback_delay: 0s, slow_start: 0s, "
				 "flap_half_life: 0s}\n");
	if (r53->needs_geography)
		buf_printf(out, "geography: {database: %s}\n", tree_flow(&r53->import, database));
	buf_printf(out,
		   "dns:\n"
		   "  listen: [\":53\"]\n"
		   "  zones:\n"
		   "    - name: %s\n"
		   "      file: %s\n",
		   tree_flow(&r53->import, name), zone_file);
}

static void print_steered_names(struct route53 *r53)
{
	CLEANUP(buf_fini) struct buf yaml;

	buf_init(&yaml, IMPORT_MAX_OUTPUT_BYTES);
	tree_print(&r53->import, &yaml, r53->steer_sources);
	struct span rest = buf_span(&yaml), line;
	while (rest.len && span_cut(&rest, '\n', &line)) {
		buf_add_str(&r53->steer, line.len ? "      " : "");
		buf_add(&r53->steer, line);
		buf_add_byte(&r53->steer, '\n');
	}
}

void route53_translate(struct route53 *r53)
{
	struct route53_group *soa = route53_group(r53, r53->apex, "SOA"),
			     *ns = route53_group(r53, r53->apex, "NS");

	buf_reset(&r53->zone);
	buf_reset(&r53->steer);
	(void)json_array_clear(r53->zone_sources);
	(void)json_array_clear(r53->steer_sources);
	(void)json_object_clear(r53->notes);
	(void)json_object_clear(r53->import.config);
	r53->needs_geography = false;
	do
		route53_resolve(r53);
	while (!route53_name_regions(r53));
	r53->import.unreadable |= soa->is_omitted || ns->is_omitted;
	if (r53->import.unreadable)
		return;
	add_static_records(r53, soa);
	add_static_records(r53, ns);
	EACH_GROUP (r53, group) {
		if (!group->is_omitted && group != soa && group != ns && !r53->import.exhausted)
			translate_record_group(r53, group);
	}
	print_steered_names(r53);
	r53->import.exhausted |= r53->zone.failed || r53->steer.failed;
}
