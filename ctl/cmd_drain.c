/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl drain, undrain: no new clients for a region or a service there, which is for the GTMs
 * to do; or for an edge or an origin, which is for edges.
 */
#include "core/error.h"
#include "ctl/cmd_override.h"
#include "ctl/table.h"

struct wish {
	struct override words;
	const char *on; /* "1", "0"; NULL: only show */
	const char *pool, *server;
};

static void print_drain(struct buf *out, const char *edge, const json_t *drain)
{
	char text[512];

	if (json_object_get(drain, "pool"))
		snprintf(text, sizeof(text), "%s: %s of %s is drained", edge,
			 string_at(drain, "server"), string_at(drain, "pool"));
	else
		snprintf(text, sizeof(text), "%s: the edge is drained", edge);
	text_add_plain(out, text);
	if (json_object_get(drain, "left_s"))
		buf_printf(out, " for %lld s more", number_at(drain, "left_s"));
	snprintf(text, sizeof(text), ", by %s: %s", string_at(drain, "who"),
		 string_at(drain, "reason"));
	text_add_plain(out, text);
	buf_add_byte(out, '\n');
}

static int print_drains(struct buf *out, const json_t *root)
{
	const json_t *drains = json_object_get(root, "drains");

	if (!json_is_array(drains))
		return err_new(-ENOENT);
	for (size_t i = 0; i < json_array_size(drains); i++)
		print_drain(out, string_at(root, "node"), json_array_get(drains, i));
	if (json_array_size(drains) == 0) {
		text_add_plain(out, string_at(root, "node"));
		buf_add_str(out, ": nothing is drained\n");
	}
	if (json_is_true(json_object_get(root, "unsaved")))
		buf_add_str(out, "! It cannot write that down, and forgets it at a restart: see "
				 "edge.drains in its log.\n");
	return 0;
}

static int tell_edge(struct ctl *ctl, const struct wish *wish, const char *edge)
{
	static const struct command_view view = { print_drains, "no drains: is this an edge?" };
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_add_str(&path, "/drain");
	path_add(&path, "on", wish->on);
	path_add(&path, "pool", wish->pool);
	path_add(&path, "server", wish->server);
	path_add(&path, "for", wish->words.lasts);
	path_add(&path, "reason", wish->words.reason);
	return command_show(ctl,
			    &(struct ask){ .path = buf_text(&path),
					   .method = wish->on ? "POST" : NULL,
					   .at = edge },
			    &view);
}

/* Who has both roles may run as either. */
static bool is_edge(const json_t *member)
{
	const json_t *roles = json_object_get(member, "roles");

	if (json_array_size(roles) != 1)
		return json_array_size(json_object_get(member, "services")) > 0;
	return span_eq(span_str(json_string_value(json_array_get(roles, 0))), SPAN_LIT("edge"));
}

/* One that fails does not keep the others from hearing it. */
static int tell_region(struct ctl *ctl, const struct wish *wish)
{
	CLEANUP(json_drop) json_t *root = NULL;
	int status = command_ask(ctl, &(struct ask){ .path = "/status" }, &root);
	const json_t *members = json_object_get(json_object_get(root, "view"), "members");
	size_t n_told = 0;

	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *member = json_array_get(members, i);
		const char *name = string_at(member, "name");

		if (strcmp(string_at(member, "region"), wish->words.region) != 0 ||
		    !is_edge(member))
			continue;
		if (strcmp(string_at(member, "state"), "left") == 0) {
			command_fail(ctl, COMMAND_OK,
				     "%s has left: if it comes back, say this again", name);
			continue;
		}
		int its_status = tell_edge(ctl, wish, name);
		if (its_status != COMMAND_OK)
			status = command_fail(ctl, its_status, "it has failed at %s", name);
		n_told++;
		(void)command_flush(ctl);
	}
	if (status == COMMAND_OK && n_told == 0)
		return command_fail(ctl, COMMAND_FAILED, "%s knows no edge in a region '%s'",
				    ctl->door.admin, wish->words.region);
	return status;
}

static int tell_edges(struct ctl *ctl, const struct wish *wish, const char *edge)
{
	if (wish->words.share || wish->words.ramp)
		return command_fail(
			ctl, COMMAND_USAGE,
			"--share and --ramp are for regions and services; an origin gets less by "
			"`pool set --weight`, an edge by its node.capacity");
	return wish->words.region ? tell_region(ctl, wish) : tell_edge(ctl, wish, edge);
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	bool on = ctl->command == &command_drain;
	struct wish wish = { .words.kind = on ? "drain" : "clear", .on = on ? "1" : "0" };
	struct override *words = &wish.words;
	const struct command_option options[] = {
		{ "region", &words->region, NULL }, { "share", &words->share, NULL },
		{ "for", &words->lasts, NULL },     { "ramp", &words->ramp, NULL },
		{ "reason", &words->reason, NULL }, { .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	const char *what = argc > 1 && (on || !words->lasts) ? argv[1] : "";
	if (strcmp(what, "region") == 0 && argc == 3 && !words->region) {
		words->region = argv[2];
		return override_give(ctl, words);
	}
	if (strcmp(what, "service") == 0 && argc == 3 && words->region) {
		words->service = argv[2];
		return override_give(ctl, words);
	}
	if (strcmp(what, "edge") == 0 && argc <= 3 && !words->region)
		return tell_edges(ctl, &wish, argc == 3 ? argv[2] : NULL);
	if (strcmp(what, "origin") == 0 && argc == 4) {
		wish.pool = argv[2];
		wish.server = argv[3];
		return tell_edges(ctl, &wish, NULL);
	}
	if (strcmp(what, "list") == 0 && argc == 2 && on)
		return tell_edges(ctl, &(struct wish){ .words.region = words->region }, NULL);
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_drain = {
	.name = "drain",
	.summary = "no new clients for a region, a service, an edge or an origin",
	.forms = COMMAND_FORMS(
		{ "region REGION [--share PERCENT] [--for TIME] [--ramp TIME] [--reason TEXT]",
		  "Moves the clients of a region, or a share of them, to the next nearest, over the ramp (a "
		  "minute). It holds for a time, or until undrain. The command override shows what is in force." },
		{ "service NAME --region REGION [--share PERCENT] [--for TIME] [--ramp TIME] [--reason TEXT]",
		  "The same for one service there." },
		{ "edge [EDGE] [--for TIME] [--reason TEXT]",
		  "Takes an edge, without a name the one that is asked, out of what GTMs answer. Who still comes is"
		  " served or rescued. It outlasts restarts and upgrades." },
		{ "origin POOL SERVER [--region REGION] [--for TIME] [--reason TEXT]",
		  "Keeps new clients from a server, at the edge that is asked or at all edges of a region." },
		{ "list [--region REGION]",
		  "Shows what is drained at an edge, or at all edges of a region: by whom, why, and for how long." }),
	.run = run,
};
/* clang-format on */

/* clang-format off */
const struct command command_undrain = {
	.name = "undrain",
	.summary = "takes a drain back",
	.forms = COMMAND_FORMS(
		{ "region REGION [--ramp TIME] [--reason TEXT]",
		  "Clients come back over the ramp." },
		{ "service NAME --region REGION [--ramp TIME] [--reason TEXT]",
		  "The same for one service there." },
		{ "edge [EDGE] [--reason TEXT]",
		  "GTMs answer with the edge again." },
		{ "origin POOL SERVER [--region REGION] [--reason TEXT]",
		  "The server gets new clients again." }),
	.run = run,
};
/* clang-format on */
