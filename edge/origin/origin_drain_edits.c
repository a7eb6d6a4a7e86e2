/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_drain_edits: a short array, searched linearly, because large fleets use service discovery.
 * One key table parses requests and the saved file. An unset key keeps the listed value.
 */
#include "edge/origin/origin_drain_edits.h"

#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"

#define EDITS_KIND OBJ_KIND('o', 'e', 'd', 't')

enum { MAX_EDITS = 10000 };

struct edit_entry {
	struct origin_edit edit; /* its strings point to these, which are owned: */
	char *pool, *address;
	char *zone, *shared_with; /* may be NULL */
};

struct origin_edits {
	uint32_t kind;
	struct edit_entry *entries; /* owned */
	size_t n;
	json_t *drains; /* a reference; NULL: none */
};

struct saved_edits {
	struct origin_edit *servers;
	size_t n_servers;
};

/* clang-format off */
/* A key as in `pools[].origins`, which also records whether it was set. */
#define EDIT_KEY(type_, field_, key_, ...) \
	{ .name = #field_, .type = (type_), CONF_AT(struct origin_edit, field_), .set_offset = offsetof(struct origin_edit, has[key_]), .help = "", __VA_ARGS__ }
static const struct conf_key edit_keys[] = {
	CONF_STRING(struct origin_edit, pool, CONF_REQUIRED, CONF_NO_INITIAL, "its name"),
	{ .name = "address", .type = CONF_TYPE_ENDPOINT, CONF_AT(struct origin_edit, address), .required = true, .allows_socket = true, .help = "host:port or unix:PATH" },
	EDIT_KEY(CONF_TYPE_COUNT,  weight,          ORIGIN_WEIGHT,          .has_range = true, .max = 10000),
	EDIT_KEY(CONF_TYPE_COUNT,  max_connections, ORIGIN_MAX_CONNECTIONS, .has_range = true, .max = 1000000),
	EDIT_KEY(CONF_TYPE_BOOL,   backup,          ORIGIN_BACKUP),
	EDIT_KEY(CONF_TYPE_STRING, zone,            ORIGIN_ZONE),
	CONF_STRING(struct origin_edit, shared_with, CONF_OPTIONAL, CONF_NO_INITIAL, "other pools"),
	CONF_BOOL  (struct origin_edit, added, "false", "whoever else lists it"),
	CONF_BOOL  (struct origin_edit, removed, "false", "whoever lists it"),
	CONF_END
};
static const struct conf_section edit_section = {
	.name = "a server, by hand", .struct_size = sizeof(struct origin_edit), .keys = edit_keys, .help = "",
};
static const struct conf_key saved_keys[] = {
	CONF_LIST(struct saved_edits, servers, n_servers, &edit_section, CONF_REQUIRED, ""),
	CONF_END
};
static const struct conf_section saved_section = {
	.name = "what was said by hand", .struct_size = sizeof(struct saved_edits), .keys = saved_keys, .help = "",
};
/* clang-format on */

void origin_edit_apply(const struct origin_edit *edit, struct origin_conf *conf)
{
	if (edit->has[ORIGIN_WEIGHT])
		conf->weight = edit->weight;
	if (edit->has[ORIGIN_MAX_CONNECTIONS])
		conf->max_connections = edit->max_connections;
	if (edit->has[ORIGIN_BACKUP])
		conf->backup = edit->backup;
	if (edit->has[ORIGIN_ZONE])
		conf->zone = edit->zone;
}

struct origin_edit origin_edit_merge(const struct origin_edit *edit, const struct origin_edit *more)
{
	struct origin_edit merged = *edit;

	if (more->has[ORIGIN_WEIGHT])
		merged.weight = more->weight;
	if (more->has[ORIGIN_MAX_CONNECTIONS])
		merged.max_connections = more->max_connections;
	if (more->has[ORIGIN_BACKUP])
		merged.backup = more->backup;
	if (more->has[ORIGIN_ZONE])
		merged.zone = more->zone;
	for (size_t i = 0; i < ORIGIN_N_SETTINGS; i++)
		merged.has[i] |= more->has[i];
	return merged;
}

int origin_edit_read(struct span text, struct conf **ret_conf, struct origin_edit *ret_edit)
{
	void *edit;
	int r = conf_read_text(text, "request", &edit_section, ret_conf, &edit);

	if (r < 0)
		return err_pass(r);
	*ret_edit = *(struct origin_edit *)edit;
	return 0;
}

int origin_edits_new(struct origin_edits **ret_edits)
{
	*ret_edits = OBJ_NEW(struct origin_edits, EDITS_KIND);
	return *ret_edits ? 0 : err_new(-ENOMEM);
}

static void edit_entry_fini(struct edit_entry *entry)
{
	free(entry->pool);
	free(entry->address);
	free(entry->zone);
	free(entry->shared_with);
}

void origin_edits_free(struct origin_edits *edits)
{
	if (!edits)
		return;
	MUST(edits->kind == EDITS_KIND);
	for (size_t i = 0; i < edits->n; i++)
		edit_entry_fini(&edits->entries[i]);
	free(edits->entries);
	json_decref(edits->drains);
	OBJ_FREE(edits);
}

/* Returns edits->n if there is no such edit. */
static size_t edit_index(const struct origin_edits *edits, const char *pool, const char *address)
{
	size_t i = 0;

	while (i < edits->n && (strcmp(edits->entries[i].address, address) != 0 ||
				strcmp(edits->entries[i].pool, pool) != 0))
		i++;
	return i;
}

size_t origin_edits_count(const struct origin_edits *edits)
{
	return edits->n;
}

const struct origin_edit *origin_edits_at(const struct origin_edits *edits, size_t i)
{
	return i < edits->n ? &edits->entries[i].edit : NULL;
}

const struct origin_edit *origin_edits_find(const struct origin_edits *edits, const char *pool,
					    const char *address)
{
	return origin_edits_at(edits, edit_index(edits, pool, address));
}

/* ---- following an address ---- */

/* Percent-encoded names, separated by spaces. */
void origin_shared_add(struct buf *shared_with, const char *pool)
{
	if (shared_with->len)
		buf_add_byte(shared_with, ' ');
	buf_add_percent(shared_with, span_str(pool));
}

static bool is_shared_with(const char *shared_with, const char *pool)
{
	CLEANUP(buf_fini) struct buf name;
	struct span rest = span_str(shared_with), word;

	buf_init(&name, SIZE_MAX);
	origin_shared_add(&name, pool);
	while (span_cut(&rest, ' ', &word)) {
		if (span_eq(word, buf_span(&name)))
			return true;
	}
	return false;
}

static bool edit_applies(const struct origin_edit *edit, const struct origin_place *place)
{
	if (strcmp(edit->address, place->address) != 0)
		return false;
	if (strcmp(edit->pool, place->pool->name) == 0)
		return true;
	if (!edit->shared_with || is_shared_with(edit->shared_with, place->pool->name))
		return false;
	for (size_t i = 0; i < place->n_pools; i++) {
		if (strcmp(place->pools[i].name, edit->pool) == 0)
			return place->pools[i].is_implicit && place->pool->is_implicit;
	}
	return true;
}

const struct origin_edit *origin_edits_for(const struct origin_edits *edits,
					   const struct origin_place *place)
{
	const struct origin_edit *edit =
		origin_edits_find(edits, place->pool->name, place->address);

	for (size_t i = edits->n; !edit && i-- > 0;) {
		if (edit_applies(&edits->entries[i].edit, place))
			edit = &edits->entries[i].edit;
	}
	return edit;
}

bool origin_drain_applies(const json_t *drain, const struct origin_place *place)
{
	const struct origin_edit edit = {
		.pool = string_at(drain, "pool"),
		.address = string_at(drain, "server"),
		.shared_with = json_string_value(json_object_get(drain, "shared_with")),
	};

	return edit_applies(&edit, place);
}

bool origin_edits_drain(const struct origin_edits *edits, const struct origin_place *place)
{
	JSON_EACH (drain, edits->drains) {
		if (origin_drain_applies(drain, place))
			return true;
	}
	return false;
}

/* ---- changes ---- */

bool origin_edits_set_drains(struct origin_edits *edits, json_t *drains)
{
	CLEANUP(json_drop) json_t *before = edits->drains;

	edits->drains = json_incref(drains);
	return !json_equal(before, drains);
}

static int edit_entry_init(const struct origin_edit *edit, struct edit_entry *ret_entry)
{
	struct edit_entry entry = { .edit = *edit,
				    .pool = strdup(edit->pool),
				    .address = strdup(edit->address),
				    .zone = edit->zone ? strdup(edit->zone) : NULL,
				    .shared_with =
					    edit->shared_with ? strdup(edit->shared_with) : NULL };

	if (!entry.pool || !entry.address || (edit->zone && !entry.zone) ||
	    (edit->shared_with && !entry.shared_with)) {
		edit_entry_fini(&entry);
		return err_new(-ENOMEM);
	}
	entry.edit.pool = entry.pool;
	entry.edit.address = entry.address;
	entry.edit.zone = entry.zone;
	entry.edit.shared_with = entry.shared_with;
	*ret_entry = entry;
	return 0;
}

static void edit_entry_drop(struct origin_edits *edits, size_t at)
{
	if (at == edits->n)
		return;
	edit_entry_fini(&edits->entries[at]);
	edits->n--;
	memmove(&edits->entries[at], &edits->entries[at + 1],
		(edits->n - at) * sizeof(*edits->entries));
}

static bool is_empty_edit(const struct origin_edit *edit)
{
	bool any = edit->added || edit->removed;

	for (size_t i = 0; i < ORIGIN_N_SETTINGS; i++)
		any |= edit->has[i];
	return !any;
}

int origin_edits_put(struct origin_edits *edits, const struct origin_edit *edit)
{
	size_t at = edit_index(edits, edit->pool, edit->address);
	struct edit_entry entry;

	MUST(edits->kind == EDITS_KIND);
	if (is_empty_edit(edit)) {
		edit_entry_drop(edits, at);
		return 0;
	}
	if (at == MAX_EDITS)
		return err_new(-E2BIG);
	int r = edit_entry_init(edit, &entry);
	if (r < 0)
		return err_pass(r);
	if (at < edits->n) {
		edit_entry_fini(&edits->entries[at]);
		edits->entries[at] = entry;
		return 0;
	}
	struct edit_entry *more = reallocarray(edits->entries, edits->n + 1, sizeof(*more));
	if (!more) {
		edit_entry_fini(&entry);
		return err_new(-ENOMEM);
	}
	edits->entries = more;
	edits->entries[edits->n++] = entry;
	return 0;
}

static json_t *edit_json(const struct origin_edit *edit)
{
	json_t *json = json_pack("{s:s, s:s, s:s*}", "pool", edit->pool, "address", edit->address,
				 "shared_with", edit->shared_with);

	if (edit->has[ORIGIN_WEIGHT])
		json_object_set_new(json, "weight", json_integer(edit->weight));
	if (edit->has[ORIGIN_MAX_CONNECTIONS])
		json_object_set_new(json, "max_connections", json_integer(edit->max_connections));
	if (edit->has[ORIGIN_BACKUP])
		json_object_set_new(json, "backup", json_boolean(edit->backup));
	if (edit->has[ORIGIN_ZONE] && edit->zone)
		json_object_set_new(json, "zone", json_string(edit->zone));
	if (edit->added)
		json_object_set_new(json, "added", json_true());
	if (edit->removed)
		json_object_set_new(json, "removed", json_true());
	return json;
}

json_t *origin_edits_to_json(const struct origin_edits *edits)
{
	json_t *servers = json_array();

	for (size_t i = 0; i < edits->n; i++)
		json_array_append_new(servers, edit_json(&edits->entries[i].edit));
	return json_pack("{s:o}", "servers", servers);
}

static int apply_saved_edits(struct origin_edits *edits, const struct saved_edits *saved)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < saved->n_servers; i++)
		r = origin_edits_put(edits, &saved->servers[i]);
	return err_pass(r);
}

int origin_edits_parse(struct origin_edits *edits, struct span text, const char *path)
{
	struct conf *conf;
	void *saved;

	int r = state_json_parse(text, path, &saved_section, &conf, &saved);
	if (r == 0 && conf)
		r = apply_saved_edits(edits, saved);
	conf_free(conf);
	return err_pass(r);
}
