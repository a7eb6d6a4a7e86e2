/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl status: one member's view of the cluster, as tables: members, services,
 * what a GTM makes of them, and regions. The gist comes last, where it stays on the screen.
 */
#include "core/error.h"
#include "core/obj.h"
#include "ctl/glance.h"
#include "ctl/watch.h"

static bool is_alive(const json_t *member)
{
	const char *state = string_at(member, "state");

	return strcmp(state, "alive") == 0 || strcmp(state, "suspect") == 0;
}

static bool is_draining(const json_t *member)
{
	return json_is_true(json_object_get(member, "draining"));
}

static bool has_role(const json_t *member, const char *role)
{
	const json_t *word;
	size_t i;

	json_array_foreach(json_object_get(member, "roles"), i, word)
	{
		if (json_string_value(word) && strcmp(json_string_value(word), role) == 0)
			return true;
	}
	return false;
}

static const char *role_text(const json_t *member)
{
	bool edge = has_role(member, "edge"), gtm = has_role(member, "gtm");

	if (json_object_get(member, "post"))
		return string_at(member, "post");
	if (edge && gtm)
		return "edge,gtm";
	return edge ? "edge" : gtm ? "gtm" : "";
}

/* The last word of one who has gone counts no more. "~": not its own, but its share of its
 * region's. */
static void count_cell(struct grid *table, const json_t *member, long long n)
{
	if (is_alive(member))
		grid_cell(table, "%s%lld",
			  json_is_true(json_object_get(member, "load_is_share")) ? "~" : "", n);
	else
		grid_cell(table, "-");
}

static int print_members(struct buf *out, const json_t *members, const char *self)
{
	static const char *const headings[] = { "MEMBER", "REGION", "ROLE",   "STATE",  "GOSSIP",
						">REQ/S", ">LOAD",  ">CONNS", "VERSION" };
	struct grid *table;
	const json_t *member;
	size_t i;
	int r = grid_new(headings, ARRAY_LEN(headings), &table);

	if (r < 0)
		return err_pass(r);
	json_array_foreach(members, i, member)
	{
		bool ours = strcmp(string_at(member, "id"), self) == 0;

		grid_cell(table, "%.40s%s", string_at(member, "name"), ours ? " *" : "");
		grid_cell(table, "%.24s", string_at(member, "region"));
		grid_cell(table, "%s", role_text(member));
		grid_cell(table, "%s%s%s%s", string_at(member, "state"),
			  json_is_true(json_object_get(member, "stale")) ? ", stale" : "",
			  is_draining(member) ? ", draining" : "",
			  json_is_true(json_object_get(member, "remembered")) ? ", remembered"
									      : "");
		grid_cell(table, "%s", string_at(member, "gossip"));
		count_cell(table, member, number_at(member, "load_rps"));
		load_cell(table, number_at(member, "load_rps"),
			  is_alive(member) ? number_at(member, "capacity_rps") : 0);
		count_cell(table, member, number_at(member, "open_connections"));
		grid_cell(table, "%.16s", string_at(member, "version"));
	}
	r = grid_print(table, out);
	grid_free(table);
	return r < 0 ? err_pass(r) : 0;
}

typedef void (*row_fn)(struct grid *table, const json_t *owner, const json_t *item);

/* A row for each item of the list that each of `owners` has at `key`. */
static int print_items(struct buf *out, const char *const *headings, size_t n_headings,
		       const json_t *owners, const char *key, row_fn row)
{
	const json_t *owner, *item;
	struct grid *table;
	size_t i, k;
	int r = grid_new(headings, n_headings, &table);

	if (r < 0)
		return err_pass(r);
	json_array_foreach(owners, i, owner)
	{
		json_array_foreach(json_object_get(owner, key), k, item) row(table, owner, item);
	}
	r = grid_print(table, out);
	grid_free(table);
	return r < 0 ? err_pass(r) : 0;
}

static void service_row(struct grid *table, const json_t *member, const json_t *service)
{
	grid_cell(table, "%.40s", string_at(service, "name"));
	grid_cell(table, "%.24s", string_at(member, "region"));
	grid_cell(table, "%.40s", string_at(member, "name"));
	grid_cell(table, "%s", is_alive(member) ? string_at(service, "health") : "gone");
	if (is_alive(member) && json_object_get(service, "origins")) {
		grid_cell(table, "%lld/%lld", number_at(service, "origins_up"),
			  number_at(service, "origins"));
		grid_cell(table, "%lld%%", number_at(service, "share_pct"));
	} else { /* gone, or known in its region alone */
		grid_cell(table, "-");
		grid_cell(table, "-");
	}
	count_cell(table, member, number_at(service, "load_rps"));
}

static int print_services(struct buf *out, const json_t *members)
{
	static const char *const headings[] = { "SERVICE",  "REGION", "MEMBER", "HEALTH",
						">ORIGINS", ">SHARE", ">REQ/S" };

	return print_items(out, headings, ARRAY_LEN(headings), members, "services", service_row);
}

static void steering_row(struct grid *table, const json_t *name, const json_t *site)
{
	bool is_up = json_is_true(json_object_get(site, "up"));
	const char *why = string_at(
		site, json_is_string(json_object_get(site, "why_fewer")) ? "why_fewer" : "why");

	grid_cell(table, "%s", string_at(name, "name"));
	grid_cell(table, "%.24s", string_at(site, "region"));
	grid_cell(table, "%s%s", is_up ? "up" : "down",
		  json_is_true(json_object_get(name, "fail_open")) ? ", fail open" : "");
	load_cell(table, number_at(site, "full_pct"), json_object_get(site, "full_pct") ? 100 : 0);
	grid_cell(table, "%lld%%", number_at(site, "admits_own_pct"));
	grid_cell(table, "%lld%%", number_at(site, "admits_guests_pct"));
	grid_cell(table, "%s", strcmp(why, "up") == 0 ? "" : why);
}

/* Of a GTM. */
static int print_steering(struct buf *out, const json_t *names)
{
	static const char *const headings[] = { "NAME", "REGION",  "VERDICT", ">FULL",
						">OWN", ">GUESTS", "WHY" };

	buf_add_byte(out, '\n');
	return print_items(out, headings, ARRAY_LEN(headings), names, "regions", steering_row);
}

/* Of an edge that has a part in it. */
static void print_rescue(struct buf *out, const json_t *requests)
{
	if (requests)
		buf_printf(out,
			   "\nrescued elsewhere: %lld without an origin, %lld drained, %lld over "
			   "capacity, %lld for errors; %lld missed\n"
			   "rescued here: %lld; %lld declined\n",
			   number_at(requests, "no_origin"), number_at(requests, "drained"),
			   number_at(requests, "excess"), number_at(requests, "errors"),
			   number_at(requests, "missed"), number_at(requests, "taken"),
			   number_at(requests, "declined"));
}

/* By region and name, as people look for them; the view has them by id. */
static int compare_members(const void *a, const void *b)
{
	const json_t *const *x = a, *const *y = b;
	int by_region = strcmp(string_at(*x, "region"), string_at(*y, "region"));

	return by_region != 0 ? by_region : strcmp(string_at(*x, "name"), string_at(*y, "name"));
}

static void print_source(struct buf *out, const json_t *root)
{
	buf_add_str(out, "\n* as seen by ");
	text_add_plain(out, string_at(root, "node"));
	buf_add_str(out, " (");
	text_add_plain(out, string_at(root, "program"));
	buf_add_byte(out, ' ');
	text_add_plain(out, string_at(root, "version"));
	buf_add_str(out, ")\n");
	if (json_is_true(json_object_get(json_object_get(root, "view"), "regional")))
		buf_add_str(out, "  a ward, which of members knows its own region alone: --at @gtm "
				 "lists all\n");
}

static int print_overview(struct buf *out, const json_t *overview)
{
	int r = glance_answers(out, overview);

	buf_add_byte(out, '\n');
	if (r == 0)
		r = glance_regions(out, overview);
	glance_notices(out, overview);
	return err_pass(r);
}

static int print_status(struct buf *out, const json_t *root)
{
	const json_t *view = json_object_get(root, "view");
	CLEANUP(json_drop)
	json_t *members = list_sorted(json_object_get(view, "members"), compare_members);
	int r = print_members(out, members, string_at(view, "self"));

	buf_add_byte(out, '\n');
	if (r == 0)
		r = print_services(out, members);
	if (r == 0 && json_array_size(json_object_get(root, "steering")))
		r = print_steering(out, json_object_get(root, "steering"));
	print_rescue(out, json_object_get(json_object_get(root, "rescue"), "requests"));
	if (r == 0 && json_object_get(root, "overview"))
		r = print_overview(out, json_object_get(root, "overview"));
	print_source(out, root);
	return err_pass(r);
}

/* Without an overview that is said, and the rest is still shown. */
static int show(struct ctl *ctl, void *arg)
{
	CLEANUP(json_drop) json_t *root = NULL, *overview = NULL;
	int status = command_ask(ctl, &(struct ask){ .path = "/status" }, &root);

	(void)arg;
	if (status != COMMAND_OK)
		return status;
	status = command_ask(ctl, &(struct ask){ .path = "/overview" }, &overview);
	json_object_set(root, "overview", overview);
	if (ctl->as_json)
		command_print_json(ctl, root);
	else if (!json_object_get(root, "view"))
		return command_fail(ctl, COMMAND_FAILED, "%s: its answer has no view of a cluster",
				    ctl->door.admin);
	else if (print_status(&ctl->out, root) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	return status;
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	struct watch watch = { .redraws = true, .round = show };
	bool watches = false;
	const struct command_option options[] = {
		{ "watch", NULL, &watches },
		{ "every", &watch.every, NULL },
		{ "count", &watch.count, NULL },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (argc != 1)
		return command_usage(ctl);
	return watches || watch.every || watch.count ? watch_run(ctl, &watch) : show(ctl, NULL);
}

/* clang-format off */
const struct command command_status = {
	.name = "status",
	.summary = "members, regions, services, health, load, who answers what",
	.forms = COMMAND_FORMS(
		{ "[--watch] [--every DURATION] [--count N]",
		  "Shows members and services as the member with the asterisk sees them, then where "
		  "clients are sent and how regions are, as a GTM does. With --watch again each "
		  "second, or as often as is said, until it is interrupted or has done so N times." }),
	.run = run,
};
/* clang-format on */
