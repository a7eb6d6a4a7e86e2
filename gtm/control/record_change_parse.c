/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/control/record_change_parse.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/conf.h"
#include "gtm/update/update_evaluate.h"
#include "gtm/zone/rdata_parse.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"

enum { DEFAULT_TTL_S = 300, MAX_TXT_STRING = 255 };

struct change_parser {
	json_t *fields;
	bool is_deletion;
	struct record_change *change;
	struct arena arena;
	struct update_record record; /* all but the data */
	uint8_t name[ZONE_MAX_NAME];
};

__attribute__((format(printf, 2, 3))) static int reject_change(struct change_parser *parser,
							       const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(parser->change->error, sizeof(parser->change->error), format, args);
	va_end(args);
	return RECORD_CHANGE_INVALID;
}

static const char *change_text(const struct change_parser *parser, const char *key)
{
	const char *text = json_string_value(json_object_get(parser->fields, key));

	return text ? text : "";
}

static int check_change_keys(struct change_parser *parser)
{
	static const char *const keys[] = { "release", "zone", "name",   "type",
					    "data",    "ttl",  "replace" };
	const size_t n_keys = ARRAY_LEN(keys) - (parser->is_deletion ? 2 : 0);
	const char *key;
	json_t *value;

	json_object_foreach (parser->fields, key, value) {
		size_t i = parser->is_deletion ? 0 : 1;

		while (i < n_keys && strcmp(key, keys[i]) != 0)
			i++;
		if (i == n_keys)
			return reject_change(parser, "unknown field \"%.40s\": expected %s", key,
					     parser->is_deletion
						     ? "zone, name, type, data or release"
						     : "zone, name, type, data, ttl or replace");
	}
	return 0;
}

static int parse_change_name(struct change_parser *parser, const struct zone_set *zones)
{
	const char *text = change_text(parser, "name"), *zone_text = change_text(parser, "zone");
	const struct span name =
		span_of(parser->name, *text ? zone_name_from_text(text, parser->name) : 0);
	uint8_t wire[ZONE_MAX_NAME];
	const struct span apex = span_of(wire, zone_name_from_text(zone_text, wire));

	if (!name.len)
		return reject_change(parser, "name: expected a domain name, found \"%s\"", text);
	bool has_zone = json_object_get(parser->fields, "zone");
	const struct zone *zone =
		has_zone ? zone_set_exact(zones, apex) : zone_set_find(zones, name);
	if (has_zone && !zone)
		return reject_change(parser, "this GTM has no zone \"%s\"", zone_text);
	if (!zone || !wire_is_below(name, zone_name(zone)))
		return reject_change(
			parser, "\"%s\" is not in %s: write the full name, such as www.example.com",
			text, has_zone ? zone_text : "a zone of this GTM");
	parser->record.name = name;
	parser->change->zone = zone;
	return 0;
}

static int parse_change_type(struct change_parser *parser)
{
	const char *text = change_text(parser, "type");

	if (parser->is_deletion && strcasecmp(text, "ANY") == 0)
		parser->record.type = DNS_TYPE_ANY;
	else if (!zone_type_parse(span_str(text), &parser->record.type))
		return reject_change(parser,
				     "type: expected a record type such as A or TXT, found \"%s\"",
				     text);
	return 0;
}

/* All records of an RRset share one TTL, so the default leaves that unchanged. */
static int parse_change_ttl(struct change_parser *parser)
{
	const struct zone *zone = parser->change->zone;
	const struct zone_node *node =
		zone_is_absent(zone) ? NULL : zone_exact(zone, parser->record.name);
	const struct rrset_wire *set = node ? zone_node_rrset(node, parser->record.type) : NULL;
	const json_t *value = json_object_get(parser->fields, "ttl");
	const struct span text = span_str(change_text(parser, "ttl"));
	int64_t ttl_s = -1, ms;
	uint64_t seconds;

	if (!value)
		ttl_s = set ? rrset_ttl_s(set) : DEFAULT_TTL_S;
	else if (json_is_integer(value))
		ttl_s = json_integer_value(value);
	else if (span_to_u64(text, INT32_MAX, &seconds))
		ttl_s = (int64_t)seconds;
	else if (conf_parse_duration_ms(text, &ms) && ms % MS_PER_S == 0)
		ttl_s = ms / MS_PER_S;
	if (ttl_s < 0 || ttl_s > INT32_MAX)
		return reject_change(parser,
				     "ttl: expected 0 to %d seconds, or a duration such as 5m",
				     INT32_MAX);
	parser->record.ttl_s = (uint32_t)ttl_s;
	return 0;
}

/* A shell removes the quotes around a text, which would otherwise be split at its spaces. */
static struct span encode_literal_text(struct arena *arena, struct span text)
{
	uint8_t *rdata = arena_take_bytes(arena, text.len + text.len / MAX_TXT_STRING + 1);
	size_t len = 0;

	for (size_t at = 0; rdata && (at < text.len || !len); at += MAX_TXT_STRING) {
		size_t n = MIN(text.len - at, (size_t)MAX_TXT_STRING);

		rdata[len] = (uint8_t)n;
		memcpy(rdata + len + 1, text.at + at, n);
		len += n + 1;
	}
	return span_of(rdata, len);
}

/* Names are never relative here. A short name, as in a zone file, would be a top-level domain. */
static int reject_dotless_name(struct change_parser *parser, struct span name)
{
	char zone[ZONE_MAX_NAME * 4];
	bool is_apex = span_eq(name, SPAN_LIT("@"));

	return reject_change(
		parser, "data: \"%.*s\" is not a full name: write %.*s%s%s", SPAN_FMT(name),
		SPAN_FMT(is_apex ? SPAN_LIT("") : name), is_apex ? "" : ".",
		zone_name_to_text(zone_name(parser->change->zone), zone, sizeof(zone)));
}

static int parse_change_data(struct change_parser *parser, struct zone_rdata *reader,
			     const json_t *value, struct span *ret_rdata)
{
	const char *text = json_string_value(value);

	if (!text)
		return reject_change(parser, "data: expected a string, or a list of strings");
	if (parser->record.type == DNS_TYPE_ANY)
		return reject_change(parser, "the type ANY takes no data");
	if (parser->record.type == DNS_TYPE_TXT && text[0] != '"') {
		*ret_rdata = encode_literal_text(&parser->arena, span_str(text));
		return ret_rdata->len ? 0 : err_new(-ENOMEM);
	}
	int r = zone_rdata_read(reader, span_str(change_text(parser, "type")), span_str(text),
				span_of("", 1));
	if (r == ZONE_RDATA_INVALID)
		return reject_change(parser, "%s", zone_rdata_message(reader));
	if (r < 0)
		return err_pass(r);
	if (zone_rdata_dotless_name(reader).len)
		return reject_dotless_name(parser, zone_rdata_dotless_name(reader));
	if (r == ZONE_RDATA_WARNING && !parser->is_deletion)
		snprintf(parser->change->warning, sizeof(parser->change->warning), "%s",
			 zone_rdata_message(reader));
	*ret_rdata = arena_copy(&parser->arena, zone_rdata_bytes(reader));
	return ret_rdata->len == zone_rdata_bytes(reader).len ? 0 : err_new(-ENOMEM);
}

static int write_change(struct change_parser *parser, struct zone_rdata *reader)
{
	const json_t *data = json_object_get(parser->fields, "data");
	const json_t *replace = json_object_get(parser->fields, "replace");
	const json_t *release = json_object_get(parser->fields, "release");
	const size_t n_data = json_is_array(data) ? json_array_size(data) : data != NULL;
	struct update_record *records = arena_take(&parser->arena, (n_data + 1) * sizeof(*records));
	struct update_message message = { .zone = zone_name(parser->change->zone),
					  .zone_class = UPDATE_CLASS_IN,
					  .updates = records };
	int r = records ? 0 : err_new(-ENOMEM);

	if (replace && !json_is_boolean(replace))
		return reject_change(parser, "replace: expected true or false");
	if (release && (!json_is_boolean(release) || data))
		return reject_change(parser, "release: expected true or false, and no data");
	if (!n_data && (data || !parser->is_deletion))
		return reject_change(parser, "data: expected at least one value");
	if (r == 0 && (!n_data || json_is_true(replace)))
		records[message.n_updates++] = (struct update_record){
			.name = parser->record.name,
			.type = parser->record.type,
			.class = json_is_true(release) ? UPDATE_CLASS_RELEASE : UPDATE_CLASS_ANY
		};
	for (size_t i = 0; r == 0 && i < n_data; i++) {
		struct update_record *record = &records[message.n_updates++];

		*record = parser->record;
		record->class = parser->is_deletion ? UPDATE_CLASS_NONE : UPDATE_CLASS_IN;
		r = parse_change_data(parser, reader,
				      json_is_array(data) ? json_array_get(data, i) : data,
				      &record->rdata);
	}
	if (r == 0)
		r = update_write(&message, true, &parser->change->message);
	if (r == -EMSGSIZE)
		return reject_change(parser, "the data does not fit into a DNS message of 64 KiB");
	return r < 0 ? err_pass(r) : r;
}

int record_change_parse(json_t *fields, bool is_deletion, const struct zone_set *zones,
			struct record_change *change)
{
	struct change_parser parser = { .fields = fields,
					.is_deletion = is_deletion,
					.change = change };
	struct zone_rdata *reader = NULL;

	arena_init(&parser.arena, SIZE_MAX);
	int r = check_change_keys(&parser);
	if (r == 0)
		r = parse_change_name(&parser, zones);
	if (r == 0)
		r = parse_change_type(&parser);
	if (r == 0 && !is_deletion)
		r = parse_change_ttl(&parser);
	if (r == 0)
		r = zone_rdata_new(&reader);
	if (r == 0)
		r = write_change(&parser, reader);
	zone_rdata_free(reader);
	arena_fini(&parser.arena);
	return r < 0 ? err_pass(r) : r;
}
