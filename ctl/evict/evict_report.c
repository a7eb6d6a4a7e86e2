/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_report: who has confirmed an eviction, what was exposed, and what is left to do. The text
 * is printed from the JSON.
 */
#include "core/admin/scopes.h"
#include "ctl/evict/evict.h"
#include "ctl/lib/text_table.h"

enum { MAX_PRINTED_NAMES = 50 };

static bool target_is(const struct evict *evict, const char *kind)
{
	return has_text(evict->target, "kind", kind);
}

/* Unknown scopes count as admin. */
static bool target_reaches_secrets(const struct evict *evict)
{
	const char *scopes = json_string_value(json_object_get(evict->target, "scopes"));

	return !target_is(evict, "operator") || scopes_have(span_str(scopes), SCOPE_ROLLOUT);
}

/* A lost member may share its name with its replacement. */
static json_t *new_report_name(const struct evict *evict, const json_t *member)
{
	const char *name = string_at(member, "name");

	if (has_live_state(member))
		return json_string(name);
	EVICT_EACH (other, evict->keys) {
		if (other != member && has_text(other, "name", name) &&
		    evict_is_remaining(evict, other))
			return json_sprintf("%s (ID %s)", name, string_at(member, "id"));
	}
	return json_string(name);
}

static void add_report_name(json_t *report, const char *list, json_t *name)
{
	json_array_append(json_object_get(report, list), name);
}

static void add_exposure(json_t *report, const char *list, const char *name, const char *advice)
{
	json_array_append_new(json_object_get(report, list),
			      json_pack("{s:s, s:s}", "name", name, "advice", advice));
}

static bool is_token_of_target(const struct evict *evict, const json_t *token)
{
	return token && (has_text(token, "creator_id", string_at(evict->target, "id")) ||
			 has_text(evict->target, "token", string_at(token, "id")));
}

static void report_exposed_token(const struct evict *evict, json_t *report, const json_t *token)
{
	bool is_valid = evict_token_is_valid(token), ends = evict_token_ends(&evict->lists, token);
	bool may_be_known =
		target_is(evict, "gtm") || is_token_of_target(evict, token) ||
		(target_is(evict, "edge")
			 ? has_text(token, "role", "edge") &&
				   !json_object_get(evict->target, "token")
			 : !json_object_get(token, "creator") && target_reaches_secrets(evict));

	if (ends ? !is_valid && !is_token_of_target(evict, token) : !is_valid || !may_be_known)
		return;
	json_array_append_new(json_object_get(report, "tokens"),
			      json_pack("{s:s, s:s, s:s, s:O?, s:b}", "id", string_at(token, "id"),
					"role", string_at(token, "role"), "regions",
					string_at(token, "regions"), "creator",
					json_object_get(token, "creator"), "revoked", ends));
}

static void report_remaining_member(const struct evict *evict, json_t *report, const json_t *member)
{
	const char *token = json_string_value(json_object_get(member, "token"));
	CLEANUP(json_drop) json_t *name = new_report_name(evict, member);

	if (json_object_get(member, "state"))
		add_report_name(report, flag_at(member, "confirmed") ? "confirmed" : "unconfirmed",
				name);
	else
		add_report_name(report, "absent", name);
	if (flag_at(member, "has_issuer") && flag_at(report, "issuer_retired"))
		add_report_name(report, "issuer_holders", name);
	if (flag_at(member, "lacks_issuer"))
		add_report_name(report, "issuer_missing", name);
	if (token ? has_text(member, "creator_id", string_at(evict->target, "id")) ||
			    has_text(evict->target, "token", token)
		  : target_is(evict, "gtm"))
		add_report_name(report, "members", name);
}

static void report_exposed_secrets(const struct evict *evict, json_t *report)
{
	bool is_gtm = target_is(evict, "gtm"), is_edge = target_is(evict, "edge");
	long long roles =
		number_at(evict->target, "role_bits") ?: is_gtm * ROLE_GTM + is_edge * ROLE_EDGE;
	const char *region = json_string_value(json_object_get(evict->target, "region"));

	roles = roles ?: ROLE_EDGE | ROLE_GTM;
	add_exposure(report, "secrets", "gossip key",
		     "rotate it, starting with: meridianctl keyring install");
	if (!is_gtm && !is_edge && !target_is(evict, "issuer") && !evict->replaces_issuer)
		add_exposure(report, "secrets", "issuer key",
			     "repeat this command with --replace-issuer");
	if (roles & ROLE_GTM) {
		add_exposure(report, "secrets", "DNSSEC keys",
			     "run meridianctl dnssec rollover ZONE for each signed zone");
		add_exposure(report, "secrets", "TSIG keys",
			     "replace all of dns.keys; in the same rollout, remove an evicted GTM "
			     "from update.gtms and the NS records");
	}
	if (roles & ROLE_EDGE)
		add_exposure(report, "secrets", "TLS and ACME keys",
			     "revoke and replace the certificates, and deactivate their ACME "
			     "accounts, which edges share");
	JSON_EACH (secret, json_object_get(evict->secrets, "secrets")) {
		const char *role = string_at(secret, "role");
		bool has_region =
			!region || json_array_size(json_object_get(secret, "regions")) == 0;

		JSON_EACH (one, json_object_get(secret, "regions"))
			has_region |= span_eq(span_str(json_string_value(one)), span_str(region));
		if (has_region && (((roles & ROLE_GTM) && strstr(role, "gtm")) ||
				   ((roles & ROLE_EDGE) && strstr(role, "edge"))))
			add_exposure(report, "secrets", string_at(secret, "name"),
				     strchr(string_at(secret, "name"), '/')
					     ? "replace the file, and run meridianctl rollout apply"
					     : "replace it with meridianctl secret set");
	}
}

static void print_report_names(struct buf *out, const json_t *report, const char *list,
			       const char *heading)
{
	const json_t *names = json_object_get(report, list);
	const size_t n = json_array_size(names);

	for (size_t i = 0; i < MIN(n, (size_t)MAX_PRINTED_NAMES); i++)
		text_add_after(out, i ? ", " : heading,
			       json_string_value(json_array_get(names, i)) ?: "-");
	if (n > MAX_PRINTED_NAMES)
		buf_printf(out, " and %zu more (see --json)", n - MAX_PRINTED_NAMES);
	if (n > 0)
		buf_add_byte(out, '\n');
}

static void print_evict_report(const struct evict *evict, const json_t *report, struct buf *out)
{
	buf_printf(out, "%s is evicted (ID %s).\n", evict->word, member_id_text(&evict->id).at);
	print_report_names(out, report, "confirmed", "Confirmed by: ");
	print_report_names(out, report, "unconfirmed",
			   "Not confirmed (they accept it until gossip reaches them; repeat the "
			   "command to check): ");
	print_report_names(out, report, "absent", "Not confirmed, and not in the member list: ");
	if (flag_at(report, "issuer_retired"))
		buf_printf(out,
			   "The issuer key that it held admits no more members. Back up the new "
			   "issuer.key and bootstrap.token in %s.\n%s",
			   evict->dir,
			   json_array_size(json_object_get(report, "issuer_holders"))
				   ? ""
				   : "No GTM has confirmed the new issuer key, which joins and "
				     "renewals need. Repeat the command at a GTM, or start one "
				     "with bootstrap.token.\n");
	print_report_names(out, report, "issuer_holders", "GTMs with the new issuer key: ");
	print_report_names(out, report, "issuer_missing",
			   "GTMs without a valid issuer key (repeat the command at a GTM; from an "
			   "old CA directory, add --replace-issuer): ");
	JSON_EACH (token, json_object_get(report, "tokens")) {
		text_add_after(out, "Token ", string_at(token, "id"));
		text_add_after(out, " (", string_at(token, "role"));
		text_add_after(out, " in ", string_at(token, "regions"));
		text_add_after(out, ", created by ", string_at(token, "creator"));
		if (flag_at(token, "revoked"))
			buf_add_str(out, ") is revoked; replace it where it is used.");
		else
			text_add_after(out,
				       ") may be exposed, and still admits hosts. To revoke it: "
				       "meridianctl token revoke ",
				       string_at(token, "id"));
		buf_add_byte(out, '\n');
	}
	print_report_names(out, report, "members",
			   "Members that it or its tokens may have admitted (evict any that you do "
			   "not recognise): ");
	buf_add_str(
		out,
		!target_reaches_secrets(evict) ? "The key's scopes gave no access to secrets.\n"
		: target_is(evict, "operator")
			? "Secrets that were exposed, if the key's scopes gave access to them:\n"
			: "Exposed secrets:\n");
	JSON_EACH (secret, json_object_get(report, "secrets")) {
		text_add_after(out, "  ", string_at(secret, "name"));
		buf_printf(out, ": %s\n", string_at(secret, "advice"));
	}
}

size_t evict_report(struct evict *evict)
{
	CLEANUP(json_drop)
	json_t *report = json_pack(
		"{s:s, s:O?, s:s, s:b, s:[], s:[], s:[], s:[], s:[], s:[], s:[], s:[]}", "id",
		member_id_text(&evict->id).at, "name", json_object_get(evict->target, "name"),
		"kind", string_at(evict->target, "kind"), "issuer_retired",
		(target_is(evict, "gtm") || evict->replaces_issuer) && evict->lists.n_issuers > 0 &&
			!evict->is_partial,
		"confirmed", "absent", "unconfirmed", "issuer_holders", "issuer_missing", "tokens",
		"members", "secrets");

	EVICT_EACH (key, evict->keys) {
		if (evict_is_remaining(evict, key))
			report_remaining_member(evict, report, key);
	}
	EVICT_EACH (token, evict->tokens)
		report_exposed_token(evict, report, token);
	if (target_reaches_secrets(evict))
		report_exposed_secrets(evict, report);
	if (evict->ctl->as_json)
		command_print_json(evict->ctl, report);
	else
		print_evict_report(evict, report, &evict->ctl->out);
	return json_array_size(json_object_get(report, "unconfirmed"));
}
