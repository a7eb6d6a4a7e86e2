/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_db: parses MMDB records and converts the search tree into a prefix tree.
 *
 * libmaxminddb has no iterator, so the tree is walked node by node and joined in post-order. The
 * stack is explicit, because an untrusted file must not control the recursion depth. Many networks
 * share a record, so each record is read once and cached by its offset.
 */
#include "core/geo/geo_db.h"

#include <ctype.h>
#include <fcntl.h>
#include <math.h>
#include <maxminddb.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

enum { MAX_DEPTH = 128, MAX_KEYS = 16, MAX_TREE_NODES = 64 * 1024 * 1024 };

struct geo_db {
	uint32_t kind;
	MMDB_s mmdb;
	const char *const *country_path;       /* borrowed; NULL: the usual places */
	char *dotted;                          /* owned; a copy of a path like "country.iso_code" */
	const char *dotted_keys[MAX_KEYS + 1]; /* its parts */
};

#define DB_KIND OBJ_KIND('m', 'm', 'd', 'b')

/* Replaces the library's file mapping with a private copy. Otherwise overwriting the file would
 * change the data in use, and truncating it would raise SIGBUS. */
static bool part_from_file(const MMDB_s *mmdb, const char *path)
{
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t len = (size_t)mmdb->file_size;
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): it only drops the const */
	void *at = mmap((void *)(uintptr_t)mmdb->file_content, len, PROT_READ | PROT_WRITE,
			MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_POPULATE, -1, 0);

	return fd >= 0 && at != MAP_FAILED && read(fd, at, len) == (ssize_t)len;
}

/* False: out of memory. */
static bool split_dotted(struct geo_db *db)
{
	const char *const *path = db->country_path;

	if (!path || !path[0] || path[1] || !strchr(path[0], '.'))
		return true;
	char *rest = db->dotted = strdup(path[0]);
	for (size_t i = 0; rest && i < MAX_KEYS; i++)
		db->dotted_keys[i] = strsep(&rest, ".");
	return db->dotted != NULL;
}

int geo_db_open(const char *path, const char *const *country_path, struct geo_db **ret_db,
		const char **ret_why)
{
	struct geo_db *db = OBJ_NEW(struct geo_db, DB_KIND);
	if (!db)
		return err_new(-ENOMEM);

	int status = MMDB_open(path, MMDB_MODE_MMAP, &db->mmdb);
	if (status != MMDB_SUCCESS) {
		*ret_why = MMDB_strerror(status);
		OBJ_FREE(db);
		return err_new(status == MMDB_FILE_OPEN_ERROR ? -ENOENT : -EINVAL);
	}
	if (!part_from_file(&db->mmdb, path)) {
		*ret_why = "the file could not be read completely";
		geo_db_close(db);
		return err_new(-EINVAL);
	}
	db->country_path = country_path;
	if (!split_dotted(db)) {
		*ret_why = "out of memory";
		geo_db_close(db);
		return err_new(-ENOMEM);
	}
	*ret_db = db;
	return 0;
}

void geo_db_close(struct geo_db *db)
{
	if (!db)
		return;
	MMDB_close(&db->mmdb);
	free(db->dotted);
	OBJ_FREE(db);
}

int64_t geo_db_made_s(const struct geo_db *db)
{
	return (int64_t)MIN(db->mmdb.metadata.build_epoch, (uint64_t)INT64_MAX);
}

/* ---- records ------------------------------------------------------------------------------- */

typedef const char *const field_path[3];

/* MaxMind and DB-IP nest their fields. IPinfo and ip-location-db keep them at the top level. */
static field_path country_paths[] = { { "country", "iso_code" },
				      { "country_code" },
				      { "country" } };
static field_path continent_paths[] = { { "continent", "code" },
					{ "continent_code" },
					{ "continent" } };
static field_path coordinate_paths[][2] = {
	{ { "location", "latitude" }, { "location", "longitude" } },
	{ { "latitude" }, { "longitude" } },
	{ { "lat" }, { "lng" } },
	{ { "lat" }, { "lon" } },
};

static bool read_value(MMDB_entry_s *entry, const char *const *path, MMDB_entry_data_s *ret_data)
{
	return MMDB_aget_value(entry, ret_data, path) == MMDB_SUCCESS && ret_data->has_data;
}

static bool read_code(MMDB_entry_s *entry, const char *const *path, char ret_code[3])
{
	MMDB_entry_data_s data;

	if (!read_value(entry, path, &data) || data.type != MMDB_DATA_TYPE_UTF8_STRING ||
	    data.data_size != 2)
		return false;
	for (size_t i = 0; i < 2; i++)
		ret_code[i] = (char)toupper((uint8_t)data.utf8_string[i]);
	return true;
}

static double parse_degrees(const char *at, size_t len)
{
	char text[32] = "", *end;

	if (len == 0 || len >= sizeof(text))
		return NAN;
	memcpy(text, at, len);
	double degrees = strtod(text, &end);
	return end == text + len ? degrees : NAN;
}

/* NAN: the field is missing, or is not a number. */
static double read_degrees(MMDB_entry_s *entry, const char *const *path)
{
	MMDB_entry_data_s data;

	if (!read_value(entry, path, &data))
		return NAN;
	switch (data.type) {
	case MMDB_DATA_TYPE_DOUBLE:
		return data.double_value;
	case MMDB_DATA_TYPE_FLOAT:
		return data.float_value;
	case MMDB_DATA_TYPE_INT32:
		return data.int32;
	case MMDB_DATA_TYPE_UINT16:
		return data.uint16;
	case MMDB_DATA_TYPE_UINT32:
		return data.uint32;
	case MMDB_DATA_TYPE_UTF8_STRING:
		return parse_degrees(data.utf8_string, data.data_size);
	default:
		return NAN;
	}
}

/* 0, 0 is in the Atlantic: it is a placeholder for an unknown location. */
static bool read_coordinates(MMDB_entry_s *entry, field_path paths[2], struct geo_record *record)
{
	double latitude = read_degrees(entry, paths[0]);
	double longitude = isnan(latitude) ? NAN : read_degrees(entry, paths[1]);

	if (!(fabs(latitude) <= 90 && fabs(longitude) <= 180) || (latitude == 0 && longitude == 0))
		return false;
	record->latitude = latitude;
	record->longitude = longitude;
	return true;
}

static void read_record(const struct geo_db *db, MMDB_entry_s entry, struct geo_record *record)
{
	*record = (struct geo_record){ 0 };
	if (db->country_path && !read_code(&entry, db->country_path, record->country) && db->dotted)
		read_code(&entry, db->dotted_keys, record->country);
	for (size_t i = 0; !db->country_path && !record->country[0] && i < ARRAY_LEN(country_paths);
	     i++)
		read_code(&entry, country_paths[i], record->country);
	for (size_t i = 0; !record->continent[0] && i < ARRAY_LEN(continent_paths); i++)
		read_code(&entry, continent_paths[i], record->continent);
	for (size_t i = 0; !record->located && i < ARRAY_LEN(coordinate_paths); i++)
		record->located = read_coordinates(&entry, coordinate_paths[i], record);
}

/* ---- conversion to a prefix tree ---- */

struct seen { /* the cached value of a record */
	UT_hash_handle hh;
	uint32_t offset;
	uint32_t value;
};

struct frame {
	uint32_t node;
	prefix_part zero;
	uint8_t n_done; /* children started: 0, 1 or 2 */
};

struct fold {
	const struct geo_db *db;
	struct prefix_tree *tree;
	geo_value_fn value;
	void *arg;
	struct seen *seen;
	uint32_t skip_node; /* the IPv4 subtree inside an IPv6 tree; UINT32_MAX: none */
	struct frame stack[MAX_DEPTH + 1];
	unsigned depth, max_depth;
	size_t n_entered;
	prefix_part result;
	bool done;
};

static int remember(struct fold *fold, uint32_t offset, uint32_t value)
{
	struct seen *seen = calloc(1, sizeof(*seen));

	if (!seen)
		return err_new(-ENOMEM);
	seen->offset = offset;
	seen->value = value;
	if (!TABLE_ADD(fold->seen, span_of(&seen->offset, sizeof(seen->offset)), seen)) {
		free(seen);
		return err_new(-ENOMEM);
	}
	return 0;
}

static int value_of(struct fold *fold, MMDB_entry_s entry, uint32_t *ret_value)
{
	struct seen *seen = NULL;

	TABLE_FIND(fold->seen, span_of(&entry.offset, sizeof(entry.offset)), seen);
	if (seen) {
		*ret_value = seen->value;
		return 0;
	}
	struct geo_record record;
	read_record(fold->db, entry, &record);
	uint32_t value = PREFIX_TREE_NONE;
	int r = fold->value(&record, fold->arg, &value);
	if (r < 0)
		return err_pass(r);

	*ret_value = value;
	return err_pass(remember(fold, entry.offset, value));
}

/* Passes a finished subtree to its parent frame, and joins and pops every complete frame. */
static int deliver(struct fold *fold, prefix_part part)
{
	while (fold->depth > 0) {
		struct frame *top = &fold->stack[fold->depth - 1];
		if (top->n_done == 1) {
			top->zero = part;
			return 0;
		}
		int r = prefix_tree_join(fold->tree, top->zero, part, &part);
		if (r < 0)
			return err_pass(r);
		fold->depth--;
	}
	fold->result = part;
	fold->done = true;
	return 0;
}

static int enter(struct fold *fold, uint64_t node)
{
	if (node == fold->skip_node)
		return deliver(fold, prefix_tree_leaf(PREFIX_TREE_NONE));
	if (fold->depth >= fold->max_depth || ++fold->n_entered > MAX_TREE_NODES)
		return err_new(-EINVAL); /* a loop in a damaged file */
	fold->stack[fold->depth++] = (struct frame){ .node = (uint32_t)node };
	return 0;
}

static int take_record(struct fold *fold, uint8_t type, uint64_t record, MMDB_entry_s entry)
{
	uint32_t value = PREFIX_TREE_NONE;
	int r;

	switch (type) {
	case MMDB_RECORD_TYPE_SEARCH_NODE:
		return enter(fold, record);
	case MMDB_RECORD_TYPE_EMPTY:
		return deliver(fold, prefix_tree_leaf(PREFIX_TREE_NONE));
	case MMDB_RECORD_TYPE_DATA:
		r = value_of(fold, entry, &value);
		return r < 0 ? r : deliver(fold, prefix_tree_leaf(value));
	default:
		return err_new(-EINVAL);
	}
}

static int step(struct fold *fold)
{
	struct frame *top = &fold->stack[fold->depth - 1];
	MMDB_search_node_s node;

	if (MMDB_read_node(&fold->db->mmdb, top->node, &node) != MMDB_SUCCESS)
		return err_new(-EINVAL);
	if (top->n_done++ == 0)
		return take_record(fold, node.left_record_type, node.left_record,
				   node.left_record_entry);
	return take_record(fold, node.right_record_type, node.right_record,
			   node.right_record_entry);
}

static int start(struct fold *fold, bool v4)
{
	const MMDB_s *mmdb = &fold->db->mmdb;
	bool v4_only = mmdb->metadata.ip_version == 4;

	fold->skip_node = UINT32_MAX;
	fold->max_depth = v4 ? 32 : MAX_DEPTH;
	if (v4)
		return enter(fold, v4_only ? 0 : mmdb->ipv4_start_node.node_value);
	if (v4_only)
		return deliver(fold, prefix_tree_leaf(PREFIX_TREE_NONE));
	fold->skip_node = mmdb->ipv4_start_node.node_value;
	return enter(fold, 0);
}

int geo_db_fold(const struct geo_db *db, bool v4, geo_value_fn value, void *arg,
		struct prefix_tree **ret_tree)
{
	struct fold *fold = calloc(1, sizeof(*fold));
	if (!fold)
		return err_new(-ENOMEM);
	fold->db = db;
	fold->value = value;
	fold->arg = arg;

	int r = prefix_tree_new(MAX_TREE_NODES, &fold->tree);
	if (r == 0)
		r = start(fold, v4);
	while (r == 0 && !fold->done)
		r = step(fold);
	if (r == 0)
		r = prefix_tree_finish(fold->tree, fold->result);
	if (r == 0)
		*ret_tree = TAKE(fold->tree);

	struct seen *seen, *next;
	TABLE_FOREACH (fold->seen, seen, next) {
		TABLE_DELETE(fold->seen, seen);
		free(seen);
	}
	prefix_tree_free(fold->tree);
	free(fold);
	return err_pass(r);
}

bool geo_db_find(const struct geo_db *db, const struct addr *addr, struct geo_record *ret_record)
{
	const struct addr plain = addr_from_ip(addr_ip(addr), 0); /* unmaps IPv4-mapped IPv6 */
	int error = MMDB_SUCCESS;

	if (!plain.len)
		return false;
	MMDB_lookup_result_s found = MMDB_lookup_sockaddr(&db->mmdb, &plain.any, &error);
	if (error != MMDB_SUCCESS || !found.found_entry)
		return false;
	read_record(db, found.entry, ret_record);
	return true;
}
