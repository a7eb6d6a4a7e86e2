/* SPDX-License-Identifier: Apache-2.0
 *
 * name_list: collects the names to compare from the GTM, a file and the old server. DNS cannot list
 * a zone without a transfer, so likely names are guessed too.
 */
#include "ctl/compare/comparison.h"
#include "ctl/import/route53.h"

enum { NAME_TEXT = 1100 };

static const char missing_label[] = "meridian-compare";
static const char *const common_labels[] = { "www",    "mail",       "api",
					     "_dmarc", "_domainkey", "_acme-challenge",
					     "_tcp",   "_udp" };

/* Returns "" after the last label. */
static const char *name_list_parent(const char *name)
{
	while (*name && *name != '.')
		name += name[0] == '\\' && name[1] ? 2 : 1;
	return *name ? name + 1 : name;
}

json_t *name_list_add(struct comparison *run, const char *name)
{
	CLEANUP(dns_name_drop) ldns_rdf *wire = name ? ldns_dname_new_frm_str(name) : NULL;

	if (!wire ||
	    (ldns_dname_compare(wire, run->apex) != 0 && !ldns_dname_is_subdomain(wire, run->apex)))
		return NULL;
	ldns_dname2canonical(wire);
	CLEANUP(free_drop) char *key = ldns_rdf2str(wire);
	if (!json_object_get(run->names, key))
		run->has_failed |=
			json_object_size(run->names) == COMPARISON_MAX_NAMES ||
			json_object_set_new(run->names, key, json_pack("{s:[]}", "types")) < 0;
	return json_object_get(run->names, key);
}

const json_t *name_list_match(const struct comparison *run, const char *name)
{
	char wildcard[NAME_TEXT];

	for (const char *at = name; *at; at = name_list_parent(at)) {
		const json_t *entry = json_object_get(run->names, at);

		if (!flag_at(entry, "served"))
			continue;
		snprintf(wildcard, sizeof(wildcard), "*.%s", at);
		return at == name || flag_at(entry, "delegated")
			       ? entry
			       : json_object_get(run->names, wildcard);
	}
	return NULL;
}

/* ---- the GTM's names ---- */

static int name_list_fetch_page(struct comparison *run, const char *from, json_t **ret_page)
{
	struct api_response response;
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, SIZE_MAX);
	buf_add_str(&path, "/zones/inventory");
	path_add(&path, "zone", run->zone);
	path_add(&path, "from", from);
	const struct api_request request = { .path = buf_text(&path) ?: "/", .at = "@gtm" };
	run->ctl->send(&run->ctl->api, &request, &response);
	*ret_page = response.json;
	if (response.r < 0)
		return command_gtm_failure(run->ctl, &request, &response);
	if (!json_object_size(json_object_get(response.json, "names")))
		return command_fail(run->ctl, COMMAND_FAILED,
				    "%s: the response lists no names; check that this is a GTM",
				    api_address(&run->ctl->api));
	return COMMAND_OK;
}

int name_list_fetch(struct comparison *run)
{
	CLEANUP(json_drop) json_t *page = NULL;
	const char *next = NULL, *name;
	json_t *entry;

	do {
		CLEANUP(json_drop) json_t *previous = TAKE(page); /* owns `next` */
		int status = name_list_fetch_page(run, next, &page);

		if (status != COMMAND_OK)
			return status;
		if (!previous)
			run->gtm = json_incref(json_object_get(page, "gtm"));
		json_object_foreach (json_object_get(page, "names"), name, entry)
			run->has_failed |= json_object_set(entry, "served", json_true()) < 0 ||
					   json_object_update(name_list_add(run, name), entry) < 0;
		next = json_string_value(json_object_get(page, "next"));
	} while (next && !run->has_failed);
	return COMMAND_OK;
}

/* ---- the old server's names ---- */

/* `type` may be 0. False: the name is invalid or outside the zone. */
static bool name_list_add_listed(struct comparison *run, const char *name, ldns_rr_type type)
{
	enum { ALIAS = 65401, SIGNING_STATE = 65534 }; /* private types of PowerDNS and BIND */
	static const unsigned ignored[] = { LDNS_RR_TYPE_RRSIG, LDNS_RR_TYPE_NSEC,
					    LDNS_RR_TYPE_NSEC3, LDNS_RR_TYPE_NSEC3PARAM,
					    SIGNING_STATE };

	for (size_t i = 0; i < ARRAY_LEN(ignored); i++) {
		if (type == ignored[i])
			return true;
	}
	json_t *entry = name_list_add(run, name);
	run->has_listed_names |= json_object_set(entry, "listed", json_true()) == 0;
	if (entry && type && (int)type != ALIAS)
		run->has_failed |= json_array_append_new(json_object_get(entry, "types"),
							 json_integer(type)) < 0;
	return entry != NULL;
}

/* Reads "NAME [TYPE...]". A name that is not in the zone is relative, unless it ends with a dot. */
static bool name_list_parse_line(struct comparison *run, struct span line)
{
	char words[NAME_TEXT], full[2 * NAME_TEXT], *rest;

	line = span_first(line, MIN(span_find(line, '#'), span_find(line, ';')));
	if (line.len >= sizeof(words) || span_find(line, 0) < line.len)
		return false;
	snprintf(words, sizeof(words), "%.*s", SPAN_FMT(line));
	const char *name = strtok_r(words, " \t\r", &rest);
	if (!name)
		return true;
	snprintf(full, sizeof(full), "%s.%s", name, run->zone);
	name = strcmp(name, "@") == 0 ? run->zone : name_list_add(run, name) ? name : full;
	for (const char *word; (word = strtok_r(NULL, " \t\r", &rest));) {
		ldns_rr_type type = ldns_get_rr_type_by_name(word);

		if (!type || type > UINT16_MAX || !name_list_add_listed(run, name, type))
			return false;
	}
	return !strpbrk(name, "\",[") && name_list_add_listed(run, name, 0);
}

/* Adds an IP address or a domain name to the entry's set for `type`, in the inventory's notation.
 */
static void name_list_add_exported(struct comparison *run, struct import *import, json_t *entry,
				   const char *type, const char *value)
{
	const char *name = route53_name(import, value);
	char text[NAME_TEXT];
	struct addr addr;

	if (!name)
		return;
	if (addr_parse_ip(span_str(value), &addr))
		addr_ip_text(&addr, text);
	else
		snprintf(text, sizeof(text), "%s.", name);
	if (!json_object_get(entry, type))
		json_object_set_new(entry, type, json_object());
	run->has_failed |= json_object_set(json_object_get(entry, type), text, json_true()) < 0;
}

static int name_list_parse_export(struct comparison *run, const char *path, struct span text)
{
	CLEANUP(route53_fini) struct route53 r53;

	route53_init(&r53);
	route53_add_listing(&r53, path, text);
	if (r53.import.n_errors)
		return command_fail(run->ctl, COMMAND_FAILED, "%s",
				    json_object_iter_key(json_object_iter(r53.import.findings))
					    ?: path);
	JSON_EACH (set, r53.records.items) {
		const char *type_text = string_at(set, "Type");
		ldns_rr_type type = ldns_get_rr_type_by_name(type_text);
		const char *name = route53_name(&r53.import, string_at(set, "Name"));

		if (!type || !name_list_add_listed(run, name, type))
			return command_fail(
				run->ctl, COMMAND_FAILED,
				"%s: record set %zu is invalid, or is not in the zone %s", path,
				set_i + 1, run->zone);
		json_t *entry = name_list_add(run, name);
		if (json_object_get(set, "SetIdentifier"))
			json_object_set(entry, "routed", json_true());
		if (!word_list_has("A AAAA CNAME", type_text))
			continue;
		name_list_add_exported(run, &r53.import, entry, type_text,
				       tree_text(set, "AliasTarget.DNSName"));
		JSON_EACH (record, json_object_get(set, "ResourceRecords"))
			name_list_add_exported(run, &r53.import, entry, type_text,
					       tree_text(record, "Value"));
	}
	return COMMAND_OK;
}

int name_list_parse(struct comparison *run, const char *path, struct span text)
{
	struct span line;

	for (size_t number = 1; text.len; number++) {
		struct span rest = span_trim(text);

		if (!run->has_listed_names && rest.len && (rest.at[0] == '{' || rest.at[0] == '['))
			return name_list_parse_export(run, path, text);
		if (!span_cut(&text, '\n', &line) || !name_list_parse_line(run, line))
			return command_fail(run->ctl, COMMAND_FAILED,
					    "%s:%zu: expected a name in the zone %s, optionally "
					    "followed by record types",
					    path, number, run->zone);
	}
	return COMMAND_OK;
}

static bool name_list_on_record(const ldns_rr *record, void *arg)
{
	CLEANUP(free_drop) char *name = ldns_rdf2str(ldns_rr_owner(record));
	struct comparison *run = arg;

	name_list_add_listed(run, name, ldns_rr_get_type(record));
	return !run->has_failed;
}

/* ---- guesses ---- */

static void name_list_guess(struct comparison *run, const char *label, const char *parent)
{
	size_t n_before = json_object_size(run->names);
	char name[NAME_TEXT];

	snprintf(name, sizeof(name), "%s.%s", label, parent);
	json_t *entry = name_list_add(run, name);
	if (json_object_size(run->names) > n_before)
		json_object_set(entry, "guess", json_true());
}

void name_list_complete(struct comparison *run)
{
	const struct dns_client_query query = { .name = run->apex, .type = LDNS_RR_TYPE_NS };
	CLEANUP(tally_fini) struct tally old = { 0 };
	CLEANUP(tally_fini) struct tally gtm = { 0 };
	const char *name;
	json_t *entry;

	run->is_transferred =
		dns_client_transfer(&run->servers[SIDE_OLD], run->apex, name_list_on_record, run);
	if (!server_pair_ask(run, SIDE_OLD, &query, &old))
		server_pair_ask(run, SIDE_GTM, &query, &gtm);
	CLEANUP(json_drop) json_t *known = json_copy(run->names);
	run->has_failed |= !known;
	json_object_foreach (known, name, entry) {
		bool is_new_server = json_object_get(gtm.targets, name) &&
				     !json_object_get(old.targets, name) &&
				     strcmp(name, run->zone) != 0;

		if (!flag_at(entry, "listed") &&
		    (is_new_server || span_starts(span_str(name), SPAN_LIT(ROUTE53_HELPER_PREFIX))))
			json_object_set_new(
				entry, "extra",
				json_integer(is_new_server ? DIFFERENCE_APEX : DIFFERENCE_HELPER));
		else if (strncmp(name, "*.", 2) == 0)
			name_list_guess(run, missing_label, name_list_parent(name));
		else if (flag_at(entry,
				 "served")) /* finds a wildcard or DNAME that the GTM lacks */
			name_list_guess(run, missing_label, name);
	}
	for (size_t i = 0; i < ARRAY_LEN(common_labels) && !run->is_transferred; i++)
		name_list_guess(run, common_labels[i], run->zone);
}
