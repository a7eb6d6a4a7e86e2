/* SPDX-License-Identifier: Apache-2.0
 *
 * findings: the report of a comparison. The text is printed from the JSON form, with the
 * differences last, where a terminal still shows them.
 */
#include "core/base/plain_text.h"
#include "ctl/compare/comparison.h"
#include "ctl/compare/zone_check.h"

enum { MAX_EXPECTED_SHOWN = 20 };

static const char *const side_keys[N_SIDES] = { "old", "gtm" };
/* clang-format off */
static const struct finding_class {
	const char *kind, *list, *heading;
} classes[N_DIFFERENCE_KINDS] = {
	[DIFFERENCE_APEX]    = { "apex",               "expected",    "Expected: the zone's SOA and name servers" },
	[DIFFERENCE_DNSSEC]  = { "dnssec",             "expected",    "Expected: DNSSEC keys" },
	[DIFFERENCE_HELPER]  = { "helper",             "expected",    "Expected: helper names of the Route 53 importer" },
	[DIFFERENCE_EMPTY]   = { "empty_non_terminal", "expected",    "Expected: empty non-terminals" },
	[DIFFERENCE_TTL]     = { "ttl",                "expected",    "Expected: only the TTL differs" },
	[DIFFERENCE_ALIAS]   = { "alias",              "expected",    "Expected: other addresses of the same external ALIAS target" },
	[DIFFERENCE_OWNERSHIP] = { "ownership",        "expected",    "Expected: ownership records of external-dns that the Route 53 importer left out or merged" },
	[DIFFERENCE_CNAME]   = { "cname",              "expected",    "Expected: a CNAME to the target of the export's alias" },
	[DIFFERENCE_STICKY]  = { "sticky",             "expected",    "Expected: the client network has too few subnets to get all of the GTM's answers" },
	[DIFFERENCE_RECORDS] = { "records",            "differences", "Different answers" },
	[DIFFERENCE_SHARES]  = { "shares",             "differences", "Different shares of the answers" },
	[DIFFERENCE_TARGET]  = { "target",             "differences", "No address in common for an external ALIAS target (check the target, or pass the Route 53 export to --names)" },
	[DIFFERENCE_ERROR]   = { "error",              "errors",      "Not compared" },
};
/* clang-format on */

static int findings_order(const void *a, const void *b)
{
	return strcmp(json_string_value(*(json_t *const *)a),
		      json_string_value(*(json_t *const *)b));
}

static json_t *findings_side(const struct finding *finding, enum tally_side side, bool with_numbers)
{
	const struct tally *tally = &finding->tallies[side];
	CLEANUP(json_drop) json_t *records = json_array();
	CLEANUP(json_drop) json_t *shares = json_object();
	const char *text;
	json_t *count;

	if (finding->kind == DIFFERENCE_ERROR)
		return json_pack("{s:s*}", "error", finding->errors[side]);
	json_object_foreach (tally->counts, text, count) {
		json_array_append_new(records, json_string(text));
		json_object_set_new(
			shares, text,
			json_integer((100 * json_integer_value(count) + tally->n_responses - 1) /
				     tally->n_responses));
	}
	return json_pack("{s:o, s:I, s:O*}", "records", list_sorted(records, findings_order), "ttl",
			 (json_int_t)(with_numbers ? tally->ttl_s : 0), "percent",
			 with_numbers && tally_varies(tally) ? shares : NULL);
}

static bool findings_add_unique(json_t *list, const char *text)
{
	JSON_EACH (item, list) {
		if (span_eq(span_str(json_string_value(item)), span_str(text)))
			return true;
	}
	return json_array_append_new(list, json_string(text)) == 0;
}

static json_t *findings_entry(const struct finding *finding, bool with_numbers)
{
	return json_pack("{s:s, s:s, s:[], s:[], s:o, s:o}", "kind", classes[finding->kind].kind,
			 "name", finding->name, "types", "clients", "old",
			 findings_side(finding, SIDE_OLD, with_numbers), "gtm",
			 findings_side(finding, SIDE_GTM, with_numbers));
}

bool findings_add(json_t *findings, const struct finding *finding)
{
	/* One example for each type is enough for these kinds. */
	bool is_example = finding->kind == DIFFERENCE_TTL || finding->kind == DIFFERENCE_ALIAS ||
			  finding->kind == DIFFERENCE_TARGET || finding->kind == DIFFERENCE_CNAME;
	CLEANUP(json_drop)
	json_t *identity = is_example ? json_pack("[i, i]", finding->kind, finding->type)
				      : findings_entry(finding, false);
	CLEANUP(free_drop) char *key = json_dumps(identity, JSON_COMPACT);
	CLEANUP(free_drop) char *type = ldns_rr_type2str(finding->type);

	if (!json_object_get(findings, key))
		json_object_set_new(findings, key, findings_entry(finding, true));
	const json_t *entry = json_object_get(findings, key);
	return findings_add_unique(json_object_get(entry, "types"), type) &&
	       findings_add_unique(json_object_get(entry, "clients"), finding->client);
}

/* ---- the report ---- */

static json_t *findings_unchecked(const struct comparison *run)
{
	json_t *notes = json_array(), *entry, *value;
	const char *name, *code;
	char text[256];

	if (run->n_unanswered >= COMPARISON_MAX_UNANSWERED)
		findings_add_unique(notes, "the remaining names, because too many queries failed; "
					   "check both servers, or lower --rate");
	if (!run->is_transferred && !run->has_names_file)
		findings_add_unique(
			notes, "names and uncommon types that only the old server has, because it "
			       "did not transfer the zone (AXFR); list them with --names");
	if (!run->echoes_ecs)
		findings_add_unique(notes, "the old server's answers in other locations, because "
					   "it did not return the EDNS Client Subnet option");
	json_object_foreach (run->names, name, entry) {
		json_object_foreach (json_object_get(entry, "unlocated"), code, value) {
			snprintf(text, sizeof(text),
				 "rules for %.32s, because the GTM's GeoIP database has no IPv4 "
				 "network there; add one with --client",
				 code);
			findings_add_unique(notes, text);
		}
	}
	return notes;
}

static void findings_print_list(struct buf *out, const char *prefix, const json_t *list,
				const json_t *shares)
{
	JSON_EACH (item, list) {
		text_add_after(out, item_i ? ", " : prefix, json_string_value(item));
		if (shares)
			buf_printf(out, " (%lld%%)", number_at(shares, json_string_value(item)));
	}
}

static void findings_print(const struct comparison *run, enum difference_kind kind,
			   const json_t *entry)
{
	const json_t *clients = json_object_get(entry, "clients");
	struct buf *out = &run->ctl->out;
	size_t n_common = 0;

	JSON_EACH (client, clients)
		n_common += flag_at(run->clients, json_string_value(client));
	text_add_after(out, "  ", string_at(entry, "name"));
	findings_print_list(out, " ", json_object_get(entry, "types"), NULL);
	if (kind >= DIFFERENCE_STICKY && n_common < json_object_size(run->clients))
		findings_print_list(out, " from ", clients, NULL);
	for (size_t i = 0; i < N_SIDES; i++) {
		const json_t *side = json_object_get(entry, side_keys[i]);

		if (!json_object_size(side))
			continue;
		buf_printf(out, "\n    %s: ", i == SIDE_OLD ? "old" : "GTM");
		if (kind == DIFFERENCE_ERROR)
			buf_add_str(out, string_at(side, "error"));
		else if (kind == DIFFERENCE_TTL)
			buf_printf(out, "TTL %lld", number_at(side, "ttl"));
		else
			findings_print_list(out, "", json_object_get(side, "records"),
					    json_object_get(side, "percent"));
	}
	buf_add_byte(out, '\n');
}

/* Adds the findings of a kind to `list`, and prints them unless the output is JSON. */
static bool findings_list(const struct comparison *run, enum difference_kind kind, json_t *list)
{
	size_t n = 0, max = kind < DIFFERENCE_ALIAS ? MAX_EXPECTED_SHOWN : SIZE_MAX;
	struct ctl *ctl = run->ctl;

	JSON_EACH (entry, run->findings) {
		if (!has_text(entry, "kind", classes[kind].kind))
			continue;
		if (json_array_append(list, entry) < 0)
			return false;
		if (ctl->as_json || ++n > max)
			continue;
		if (n == 1)
			buf_printf(&ctl->out, "%s\n", classes[kind].heading);
		findings_print(run, kind, entry);
	}
	if (n > max)
		buf_printf(&ctl->out, "  and %zu more; --json lists all\n", n - max);
	buf_add_str(&ctl->out, n ? "\n" : "");
	return true;
}

/* Adds a finding of the delegation check in the form of the others. */
static void findings_add_trust(const struct comparison *run, json_t *list, const char *kind,
			       const char *text)
{
	json_array_append_new(list, json_pack("{s:s, s:s, s:[s], s:[], s:{}, s:{s:s}}", "kind",
					      kind, "name", run->zone, "types", "DS", "clients",
					      "old", "gtm", "error", text));
}

/* Of the delegation's faults, only those that the cut-over would cause or keep change the result.
 */
static void findings_add_delegation(const struct comparison *run, json_t *root)
{
	static const char unknown[] =
		"the old server signs the zone, but the parent's DS records could not be looked up";
	struct ctl *ctl = run->ctl;
	bool is_blind = run->old_signs && !json_is_array(json_object_get(run->delegation, "ds"));

	json_object_set(root, "delegation", run->delegation);
	JSON_EACH (finding, json_object_get(run->delegation, "findings")) {
		if (flag_at(finding, "outlasts_cut_over"))
			findings_add_trust(run, json_object_get(root, "differences"), "trust",
					   string_at(finding, "text"));
	}
	if (is_blind)
		findings_add_trust(run, json_object_get(root, "errors"), "error", unknown);
	if (ctl->as_json)
		return;
	buf_add_str(&ctl->out, "Delegation (only a broken chain of trust is a difference)\n");
	zone_check_print(&ctl->out, run->delegation);
	buf_add_byte(&ctl->out, '\n');
	if (is_blind)
		buf_printf(&ctl->out, "Error: %s; check the GTM's dns.resolvers\n", unknown);
}

int findings_report(const struct comparison *run)
{
	char old[ADDR_TEXT_MAX], gtm[ADDR_TEXT_MAX];
	struct ctl *ctl = run->ctl;
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:s, s:s, s:s, s:I, s:I, s:[], s:[], s:[], s:o}", "zone",
				 run->zone, "old", addr_text(&run->servers[SIDE_OLD].addr, old),
				 "gtm", addr_text(&run->servers[SIDE_GTM].addr, gtm), "names",
				 (json_int_t)run->n_compared, "queries",
				 (json_int_t)run->servers[SIDE_OLD].n_queries, "differences",
				 "expected", "errors", "unchecked", findings_unchecked(run));

	for (enum difference_kind kind = DIFFERENCE_APEX; kind < N_DIFFERENCE_KINDS; kind++) {
		if (!root || !findings_list(run, kind, json_object_get(root, classes[kind].list)))
			return command_fail(ctl, COMMAND_FAILED, "out of memory");
	}
	findings_add_delegation(run, root);
	size_t n_errors = json_array_size(json_object_get(root, "errors"));
	size_t n_differences = json_array_size(json_object_get(root, "differences"));
	const char *result = n_errors ? "incomplete" : n_differences ? "different" : "same";
	int status = n_errors ? COMMAND_FAILED : n_differences ? COMMAND_NO : COMMAND_OK;
	if (ctl->as_json) {
		json_object_set_new(root, "result", json_string(result));
		command_print_json(ctl, root);
		return status;
	}
	JSON_EACH (note, json_object_get(root, "unchecked")) {
		text_add_after(&ctl->out, "Not checked: ", json_string_value(note));
		buf_add_byte(&ctl->out, '\n');
	}
	buf_printf(&ctl->out, "Compared %zu names at %s (old) and %s (GTM), with %lld queries.\n",
		   run->n_compared, old, gtm, number_at(root, "queries"));
	buf_printf(&ctl->out, "Result: %s (differences: %zu, expected: %zu, errors: %zu)\n", result,
		   n_differences, json_array_size(json_object_get(root, "expected")), n_errors);
	return status;
}
