/* SPDX-License-Identifier: Apache-2.0
 *
 * meridianctl pool: the servers of an edge's pools: who they are, and changes by hand.
 */
#include "core/error.h"
#include "ctl/command.h"
#include "ctl/table.h"

enum { PATH_MAX_BYTES = 16 * 1024 };

struct wish {
	const char *admin, *weight, *max_connections, *zone;
	bool backup;
};

/* What is asked of a server, and what is said when it is done. */
static const struct verb {
	const char *name, *method, *query, *done;
} verbs[] = {
	{ "add", "POST", "", "is one of its servers" },
	{ "set", "PUT", "", "is changed" },
	{ "drain", "PUT", "&draining=true", "gets no new clients" },
	{ "ready", "PUT", "&draining=false", "gets clients again" },
	{ "reset", "PUT", "&reset=1", "is as its list says" },
	{ "remove", "DELETE", "", "is no server any more" },
};

static int pools_ask(struct ctl *ctl, const struct wish *wish, const char *method, const char *path,
		     json_t **ret_answer)
{
	const struct ask ask = { .admin = command_admin(wish->admin),
				 .path = path,
				 .method = method };
	char reterr[ASK_ERROR_MAX];

	*ret_answer = NULL;
	if (ctl->ask(&ask, ret_answer, reterr) < 0)
		return command_fail(ctl, COMMAND_FAILED, "%s", reterr);
	return COMMAND_OK;
}

/* ---- list --------------------------------------------------------------------------------------
 */

static const char *state_of(const json_t *origin)
{
	return json_is_true(json_object_get(origin, "draining")) ? "draining"
								 : string_at(origin, "health");
}

static void origin_row(struct grid *table, const char *pool, const json_t *origin)
{
	const json_t *load = json_object_get(origin, "load");

	grid_cell(table, "%.40s", pool);
	grid_cell(table, "%.60s", string_at(origin, "server"));
	grid_cell(table, "%.60s", string_at(origin, "address"));
	grid_cell(table, "%.20s", string_at(origin, "by"));
	grid_cell(table, "%s", string_at(origin, "tier"));
	grid_cell(table, "%s", state_of(origin));
	grid_cell(table, "%lld", (long long)json_integer_value(json_object_get(origin, "weight")));
	grid_cell(table, "%lld", (long long)json_integer_value(json_object_get(load, "in_hand")));
}

static void removed_row(struct grid *table, const char *pool, const json_t *server)
{
	grid_cell(table, "%.40s", pool);
	grid_cell(table, "%.60s", json_string_value(server) ? json_string_value(server) : "");
	grid_cell(table, "-");
	grid_cell(table, "-");
	grid_cell(table, "-");
	grid_cell(table, "removed");
	grid_cell(table, "-");
	grid_cell(table, "-");
}

static void pool_rows(struct grid *table, const json_t *pool)
{
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(pool, "origins"), i, item)
	{
		origin_row(table, string_at(pool, "name"), item);
	}
	json_array_foreach(json_object_get(pool, "removed"), i, item)
	{
		removed_row(table, string_at(pool, "name"), item);
	}
}

static int pools_print(struct buf *out, const json_t *pools, const char *name)
{
	static const char *const headings[] = { "POOL", "SERVER", "ADDRESS", "BY",
						"TIER", "STATE",  ">WEIGHT", ">IN HAND" };
	const json_t *pool;
	struct grid *table;
	size_t i;
	int r = grid_new(headings, ARRAY_LEN(headings), &table);

	if (r < 0)
		return err_pass(r);
	json_array_foreach(pools, i, pool)
	{
		if (!name || strcmp(string_at(pool, "name"), name) == 0)
			pool_rows(table, pool);
	}
	r = grid_print(table, out);
	grid_free(table);
	return err_pass(r);
}

static void troubles_print(struct buf *out, const json_t *pools)
{
	const json_t *pool;
	size_t i;

	json_array_foreach(pools, i, pool)
	{
		const char *trouble = json_string_value(
			json_object_get(json_object_get(pool, "discover"), "trouble"));
		if (!trouble || !trouble[0])
			continue;
		buf_add_str(out, "\n");
		text_add_plain(out, string_at(pool, "name"));
		buf_add_str(out, " may be out of date: ");
		text_add_plain(out, trouble);
		buf_add_byte(out, '\n');
	}
}

static int list(struct ctl *ctl, const struct wish *wish, const char *pool)
{
	json_t *answer = NULL;
	int r = pools_ask(ctl, wish, NULL, "/pools", &answer);

	if (r != COMMAND_OK)
		return r;
	CLEANUP(json_drop) json_t *pools = answer;
	if (pools_print(&ctl->out, pools, pool) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	troubles_print(&ctl->out, pools);
	return COMMAND_OK;
}

/* ---- changes -----------------------------------------------------------------------------------
 */

static void word_add(struct buf *path, const char *key, const char *value)
{
	if (!value)
		return;
	buf_printf(path, "&%s=", key);
	buf_add_percent(path, span_str(value));
}

static int change(struct ctl *ctl, const struct wish *wish, const struct verb *verb, char **argv)
{
	json_t *answer = NULL;
	struct buf path;

	buf_init(&path, PATH_MAX_BYTES);
	buf_add_str(&path, "/pools?pool=");
	buf_add_percent(&path, span_str(argv[2]));
	word_add(&path, "server", argv[3]);
	word_add(&path, "weight", wish->weight);
	word_add(&path, "max_connections", wish->max_connections);
	word_add(&path, "zone", wish->zone);
	word_add(&path, "backup", wish->backup ? "true" : NULL);
	buf_add_str(&path, verb->query);
	int r = path.failed ? command_fail(ctl, COMMAND_USAGE, "that is too long")
			    : pools_ask(ctl, wish, verb->method, buf_text(&path), &answer);
	buf_fini(&path);
	if (r != COMMAND_OK)
		return r;
	json_decref(answer);
	buf_printf(&ctl->out, "%s: %s %s\n", argv[2], argv[3], verb->done);
	return COMMAND_OK;
}

static int save(struct ctl *ctl, const struct wish *wish)
{
	json_t *answer = NULL;
	int r = pools_ask(ctl, wish, "POST", "/pools/save", &answer);

	if (r != COMMAND_OK)
		return r;
	json_decref(answer);
	buf_add_str(&ctl->out, "saved: the next process begins with it\n");
	return COMMAND_OK;
}

int cmd_pool(struct ctl *ctl, int argc, char **argv)
{
	struct wish wish = { .admin = NULL };
	const struct command_option options[] = {
		{ "admin", &wish.admin, NULL },
		{ "weight", &wish.weight, NULL },
		{ "zone", &wish.zone, NULL },
		{ "max-connections", &wish.max_connections, NULL },
		{ "backup", NULL, &wish.backup },
		{ .name = NULL },
	};

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	const char *word = argc > 1 ? argv[1] : "list";
	if (strcmp(word, "list") == 0 && argc <= 3)
		return list(ctl, &wish, argc == 3 ? argv[2] : NULL);
	if (strcmp(word, "save") == 0 && argc == 2)
		return save(ctl, &wish);
	for (size_t i = 0; i < ARRAY_LEN(verbs); i++) {
		if (strcmp(word, verbs[i].name) == 0 && argc == 4)
			return change(ctl, &wish, &verbs[i], argv);
	}
	return command_fail(ctl, COMMAND_USAGE,
			    "usage: meridianctl pool list [POOL] | save | "
			    "add|set|drain|ready|reset|remove POOL SERVER [--weight N] ...");
}
