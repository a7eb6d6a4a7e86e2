/* SPDX-License-Identifier: Apache-2.0
 *
 * override: `meridianctl override` forces a region up or down. The GTM validates the arguments.
 */
#include "ctl/cmd/override.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "ctl/lib/did_you_mean.h"
#include "ctl/lib/text_table.h"
#include "daemon/problems/cluster_problems.h"

static int print_overrides(struct buf *out, const json_t *root)
{
	static const char *const headings[] = { "REGION",        "SERVICE",     "OVERRIDE",
						">CLIENTS KEPT", ">AFTER RAMP", ">ENDS IN",
						"REASON" };
	const json_t *overrides = json_object_get(root, "overrides");
	const json_t *drains = json_object_get(root, "endpoint_drains");
	char left[DURATION_TEXT_MAX];
	struct grid *table;

	if (!json_is_array(overrides))
		return err_new(-ENOENT);
	JSON_EACH (drain, drains) {
		endpoint_drain_describe(out, drain);
		buf_add_byte(out, '\n');
	}
	if (json_array_size(overrides) == 0) {
		buf_add_str(out, json_array_size(drains) ? "" : "no overrides are active\n");
		return 0;
	}
	int r = grid_new(headings, ARRAY_LEN(headings), &table);
	if (r < 0)
		return err_pass(r);
	JSON_EACH (one, overrides) {
		grid_cell(table, "%s", string_at(one, "region"));
		grid_cell(table, "%s",
			  json_is_null(json_object_get(one, "service"))
				  ? "(all)"
				  : string_at(one, "service"));
		grid_cell(table, "%s%s", string_at(one, "kind"),
			  flag_at(one, "bad_content") ? " (bad content)" : "");
		grid_cell(table, "%lld%%", number_at(one, "keeps_pct"));
		grid_cell(table, "%lld%%", number_at(one, "will_keep_pct"));
		if (json_object_get(one, "left_s"))
			grid_cell(table, "%s", duration_text(number_at(one, "left_s"), left));
		else
			grid_cell(table, "-");
		grid_cell(table, "%s", string_at(one, "reason"));
	}
	return grid_finish(table, out);
}

static const struct command_view overrides_view = {
	print_overrides, "the response lists no overrides; check that this member is a GTM"
};

/* Whether an override removes all of the service's clients from the region, once its ramp ends. */
static bool is_emptied(const json_t *overrides, const char *service, const char *region)
{
	for (size_t i = 0; i < json_array_size(overrides); i++) {
		const json_t *one = json_array_get(overrides, i);

		if (has_text(one, "region", region) && number_at(one, "will_keep_pct") == 0 &&
		    (!json_is_string(json_object_get(one, "service")) ||
		     has_text(one, "service", service)))
			return true;
	}
	return false;
}

static bool has_healthy_region(json_t *sites, const json_t *overrides, const char *service)
{
	const json_t *site;
	const char *region;

	json_object_foreach (sites, region, site) {
		if ((has_text(site, "state", "up") || has_text(site, "state", "degraded")) &&
		    !is_emptied(overrides, service, region))
			return true;
	}
	return false;
}

static void warn_of_writes(struct ctl *ctl, const json_t *overview, const struct override *override)
{
	JSON_EACH (primary, json_object_get(overview, "primaries")) {
		if (strcmp(override->kind, "up") != 0 &&
		    primary_is_claimed_by(primary, override->region) &&
		    (!override->service || has_text(primary, "name", override->service)))
			command_warn(ctl, "warning: region " PRIMARY_DRAINED_TEXT, override->region,
				     string_at(primary, "name"));
	}
}

/* The overview may be older than the change, so the overrides are requested separately. */
static void warn_of_effects(struct ctl *ctl, const struct override *override)
{
	const char *name = override->region;

	(void)command_flush(ctl);
	CLEANUP(json_drop)
	json_t *overview =
		command_try_get(ctl, (struct api_request){ .path = "/overview", .at = "@gtm" });
	CLEANUP(json_drop)
	json_t *active =
		command_try_get(ctl, (struct api_request){ .path = "/override", .at = "@gtm" });
	const json_t *region = json_object_get(json_object_get(overview, "regions"), name);
	const json_t *overrides = json_object_get(active, "overrides"), *service;
	const json_t *last = json_object_get(json_object_get(active, "last_in_rule"), name);
	const char *key;

	warn_of_writes(ctl, overview, override);
	if (json_is_string(last))
		command_warn(
			ctl,
			"warning: a geolocation rule of %s has no healthy region left, so its "
			"clients get a drained or unhealthy region, or no address; add a region "
			"to the rule before you stop '%s'",
			json_string_value(last), name);
	/* A GTM accepts every configured region, also one that has no edges yet. */
	if (region && number_at(region, "edges") == 0)
		command_warn(ctl,
			     "warning: the GTM knows no edge in region '%s'; the override is "
			     "active anyway, also for static addresses and endpoints",
			     name);
	json_object_foreach (json_object_get(overview, "services"), key, service) {
		json_t *sites = json_object_get(service, "regions");

		if (json_object_get(service, "names") && json_object_get(sites, name) &&
		    is_emptied(overrides, key, name) && !has_healthy_region(sites, overrides, key))
			command_warn(ctl,
				     "warning: service %s has no healthy region left, so DNS fails "
				     "open: it answers with unhealthy or drained regions",
				     key);
	}
}

/* False if the GTM has no active override that `clear` would end; true if that is unknown. */
static bool has_override_to_clear(struct ctl *ctl, const struct override *clear)
{
	CLEANUP(json_drop)
	json_t *active =
		command_try_get(ctl, (struct api_request){ .path = "/override", .at = "@gtm" });

	JSON_EACH (one, json_object_get(active, "overrides")) {
		if (has_text(one, "region", clear->region) && !has_text(one, "kind", "clear") &&
		    (!clear->service || has_text(one, "service", clear->service)))
			return true;
	}
	return !active;
}

void override_suggest_endpoint(struct ctl *ctl, const char *name)
{
	struct addr addr;

	if (addr_parse_ip(span_str(name), &addr))
		command_warn(ctl, "for an endpoint or static address, use `meridianctl drain "
				  "endpoint` or `undrain endpoint`");
}

int override_send(struct ctl *ctl, const struct override *override)
{
	bool clears = strcmp(override->kind, "clear") == 0;
	CLEANUP(buf_fini) struct buf path;
	char done[256] = "";

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	if (override->service && !override->service[0]) /* "" would select all services */
		return command_usage(ctl);
	buf_add_str(&path, "/override");
	path_add(&path, "region", override->region);
	path_add(&path, "kind", override->kind);
	path_add(&path, "service", override->service);
	path_add(&path, "share", override->share);
	path_add(&path, "for", override->duration);
	path_add(&path, "ramp", override->ramp);
	path_add(&path, "deadline", override->deadline);
	path_add(&path, "reason", override->reason);
	/* The request is sent in either case, because another GTM may know of an override. */
	if (clears)
		snprintf(done, sizeof(done), "%s drain or override of %s%s%sregion %s",
			 has_override_to_clear(ctl, override) ? "cleared the" : "found no active",
			 override->service ? "service " : "",
			 override->service ? override->service : "",
			 override->service ? " in " : "", override->region);
	int status = command_show_done(
		ctl,
		&(struct api_request){ .path = buf_text(&path), .method = "POST", .at = "@gtm" },
		&overrides_view, done);
	if (status == COMMAND_OK && !clears)
		warn_of_effects(ctl, override);
	if (status != COMMAND_OK)
		override_suggest_endpoint(ctl, override->region);
	return status;
}

static int cmd_override(struct ctl *ctl, int argc, char **argv)
{
	struct override override = { .region = NULL };
	const struct command_option options[] = {
		{ "service", &override.service, NULL }, { "share", &override.share, NULL },
		{ "for", &override.duration, NULL },    { "ramp", &override.ramp, NULL },
		{ "reason", &override.reason, NULL },   { .name = NULL },
	};

	if (argc == 1)
		return command_show(ctl, &(struct api_request){ .path = "/override", .at = "@gtm" },
				    &overrides_view);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 3)
		return command_usage(ctl);
	override.region = argv[1];
	override.kind = argv[2];
	CLEANUP(json_drop)
	json_t *kinds = json_pack("{s:n, s:n, s:n, s:n}", "up", "down", "drain", "clear");
	if (suggest_if_near(ctl, "subcommand", override.kind, kinds))
		return COMMAND_FAILED; /* the same as when the GTM rejects the kind */
	return override_send(ctl, &override);
}

/* clang-format off */
const struct command command_override = {
	.name = "override",
	.summary = "force a region up or down, or list the overrides",
	.forms = COMMAND_FORMS(
		{ "",
		  "Lists the active overrides, including drains of regions, services and endpoints." },
		{ "REGION up|down|drain|clear [--service NAME] [--share PERCENT] [--for DURATION] [--ramp DURATION] [--reason TEXT]",
		  "Overrides a region's health on all GTMs. With up, the region stays in DNS whatever "
		  "its health. With down, it leaves DNS at once. With drain, its clients move away "
		  "gradually. With clear, the override ends." }),
	.options = COMMAND_FORMS(
		{ "--service NAME",
		  "Limits the override to one service." },
		{ "--share PERCENT",
		  "The percentage of clients that a drain moves away, from 1 to 100. The default is "
		  "100." },
		{ "--for DURATION",
		  "Ends the override after this time. Without it, the override lasts until clear." },
		{ "--ramp DURATION",
		  "The time over which DNS moves the clients. The default is 60s; 0s moves them at "
		  "once." },
		{ "--reason TEXT",
		  "A note for other operators and for the audit log." }),
	.run = cmd_override,
};
/* clang-format on */
