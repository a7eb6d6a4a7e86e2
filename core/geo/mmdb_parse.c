/* SPDX-License-Identifier: Apache-2.0
 *
 * mmdb_parse: parses MMDB records and converts the search tree into a prefix tree.
 *
 * libmaxminddb has no iterator, so the tree is walked node by node and joined in post-order. The
 * stack is explicit, because an untrusted file must not control the recursion depth. Many networks
 * share a record, so each record is read once and cached by its offset.
 */
#include "core/geo/mmdb_parse.h"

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
	const char **country_path;             /* owned, NULL-terminated; NULL: the usual places */
	char *dotted;                          /* owned; a copy of a path like "country.iso_code" */
	const char *dotted_keys[MAX_KEYS + 1]; /* its parts */
};

#define DB_KIND OBJ_KIND('m', 'm', 'd', 'b')

/* Replaces the library's file mapping with a private copy. Otherwise overwriting the file would
 * change the data in use, and truncating it would raise SIGBUS. */
static bool mmdb_copy_mapping(const MMDB_s *mmdb, const char *path)
{
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t len = (size_t)mmdb->file_size;
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): it only drops the const */
	void *at = mmap((void *)(uintptr_t)mmdb->file_content, len, PROT_READ | PROT_WRITE,
			MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_POPULATE, -1, 0);

	return fd >= 0 && at != MAP_FAILED && read(fd, at, len) == (ssize_t)len;
}

/* False: out of memory. */
static bool set_country_path(struct geo_db *db, const struct geography_conf *conf)
{
	if (!conf->n_country_path)
		return true;
	const char **path = db->country_path = calloc(conf->n_country_path + 1, sizeof(*path));
	if (!path)
		return false;
	memcpy(path, conf->country_path, conf->n_country_path * sizeof(*path));
	if (!path[0] || path[1] || !strchr(path[0], '.'))
		return true;
	char *rest = db->dotted = strdup(path[0]);
	for (size_t i = 0; rest && i < MAX_KEYS; i++)
		db->dotted_keys[i] = strsep(&rest, ".");
	return db->dotted != NULL;
}

int geo_db_open(const struct geography_conf *conf, struct geo_db **ret_db, const char **ret_why)
{
	struct geo_db *db = OBJ_NEW(struct geo_db, DB_KIND);
	if (!db)
		return err_new(-ENOMEM);

	int status = MMDB_open(conf->database, MMDB_MODE_MMAP, &db->mmdb);
	if (status != MMDB_SUCCESS) {
		*ret_why = MMDB_strerror(status);
		OBJ_FREE(db);
		return err_new(status == MMDB_FILE_OPEN_ERROR ? -ENOENT : -EINVAL);
	}
	if (!mmdb_copy_mapping(&db->mmdb, conf->database)) {
		*ret_why = "the file could not be read completely";
		geo_db_close(db);
		return err_new(-EINVAL);
	}
	if (!set_country_path(db, conf)) {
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
	free(db->country_path);
	free(db->dotted);
	OBJ_FREE(db);
}

int64_t geo_db_build_time_s(const struct geo_db *db)
{
	return (int64_t)MIN(db->mmdb.metadata.build_epoch, (uint64_t)INT64_MAX);
}

/* ---- codes ---- */

uint32_t geo_asn_parse(struct span text)
{
	size_t at = text.len > 2 && span_ieq(span_of(text.at, 2), SPAN_LIT("AS")) ? 2 : 0;
	uint64_t asn = 0;

	return span_to_u64(span_of(text.at + at, text.len - at), UINT32_MAX, &asn) ? (uint32_t)asn
										   : 0;
}

/* The country is in the upper half. The lower half has up to three characters, in base 37. */
static uint32_t pack_subdivision(const char *country, struct span code)
{
	uint32_t first = (uint32_t)toupper((uint8_t)country[0]);
	uint32_t second = (uint32_t)toupper((uint8_t)country[1]), number = 0;

	if (!isupper((int)first) || !isupper((int)second) || code.len < 1 || code.len > 3)
		return 0;
	for (size_t i = 0; i < code.len; i++) {
		int c = toupper(code.at[i]);

		if (!isalnum(c))
			return 0;
		number = number * 37 + (uint32_t)(isdigit(c) ? c - '0' + 1 : c - 'A' + 11);
	}
	return first << 24 | second << 16 | number;
}

uint32_t geo_subdivision_parse(struct span text)
{
	if (text.len < 4 || text.at[2] != '-')
		return 0;
	return pack_subdivision((const char *)text.at, span_of(text.at + 3, text.len - 3));
}

/* ---- records ---- */

typedef const char *const field_path[4];

/* MaxMind and DB-IP nest their fields. IPinfo and ip-location-db keep them at the top level. */
static field_path country_paths[] = { { "country", "iso_code" },
				      { "country_code" },
				      { "country" } };
static field_path continent_paths[] = { { "continent", "code" },
					{ "continent_code" },
					{ "continent" } };
static field_path asn_paths[] = { { "autonomous_system_number" },
				  { "traits", "autonomous_system_number" },
				  { "asn" } };
static field_path subdivision_paths[] = { { "subdivisions", "0", "iso_code" },
					  { "subdivisions", "1", "iso_code" },
					  { "region_code" } };
static field_path coordinate_paths[][2] = {
	{ { "location", "latitude" }, { "location", "longitude" } },
	{ { "latitude" }, { "longitude" } },
	{ { "lat" }, { "lng" } },
	{ { "lat" }, { "lon" } },
};

static bool mmdb_read_value(MMDB_entry_s *entry, const char *const *path,
			    MMDB_entry_data_s *ret_data)
{
	return MMDB_aget_value(entry, ret_data, path) == MMDB_SUCCESS && ret_data->has_data;
}

static bool mmdb_read_code(MMDB_entry_s *entry, const char *const *path, char ret_code[3])
{
	MMDB_entry_data_s data;

	if (!mmdb_read_value(entry, path, &data) || data.type != MMDB_DATA_TYPE_UTF8_STRING ||
	    data.data_size != 2)
		return false;
	for (size_t i = 0; i < 2; i++)
		ret_code[i] = (char)toupper((uint8_t)data.utf8_string[i]);
	return true;
}

static double mmdb_parse_degrees(const char *at, size_t len)
{
	char text[32] = "", *end;

	if (len == 0 || len >= sizeof(text))
		return NAN;
	memcpy(text, at, len);
	double degrees = strtod(text, &end);
	return end == text + len ? degrees : NAN;
}

/* NAN: the field is missing, or is not a number. */
static double mmdb_read_degrees(MMDB_entry_s *entry, const char *const *path)
{
	MMDB_entry_data_s data;

	if (!mmdb_read_value(entry, path, &data))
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
		return mmdb_parse_degrees(data.utf8_string, data.data_size);
	default:
		return NAN;
	}
}

/* 0, 0 is in the Atlantic: it is a placeholder for an unknown location. */
static bool mmdb_read_coordinates(MMDB_entry_s *entry, field_path paths[2],
				  struct geo_record *record)
{
	double latitude = mmdb_read_degrees(entry, paths[0]);
	double longitude = isnan(latitude) ? NAN : mmdb_read_degrees(entry, paths[1]);

	if (!(fabs(latitude) <= 90 && fabs(longitude) <= 180) || (latitude == 0 && longitude == 0))
		return false;
	record->latitude = latitude;
	record->longitude = longitude;
	return true;
}

static uint32_t mmdb_read_asn(MMDB_entry_s *entry, const char *const *path)
{
	MMDB_entry_data_s data;

	if (!mmdb_read_value(entry, path, &data))
		return 0;
	switch (data.type) {
	case MMDB_DATA_TYPE_UINT16:
		return data.uint16;
	case MMDB_DATA_TYPE_UINT32:
		return data.uint32;
	case MMDB_DATA_TYPE_INT32:
		return (uint32_t)MAX(data.int32, 0);
	case MMDB_DATA_TYPE_UINT64:
		return data.uint64 <= UINT32_MAX ? (uint32_t)data.uint64 : 0;
	case MMDB_DATA_TYPE_UTF8_STRING:
		return geo_asn_parse(span_of(data.utf8_string, data.data_size));
	default:
		return 0;
	}
}

/* A code is usually stored without its country. */
static void mmdb_read_subdivisions(MMDB_entry_s *entry, struct geo_record *record)
{
	MMDB_entry_data_s data;

	for (size_t i = 0, n = 0; i < ARRAY_LEN(subdivision_paths) && n < GEO_SUBDIVISION_LEVELS;
	     i++) {
		if (!mmdb_read_value(entry, subdivision_paths[i], &data) ||
		    data.type != MMDB_DATA_TYPE_UTF8_STRING)
			continue;
		struct span code = span_of(data.utf8_string, data.data_size);
		record->subdivisions[n] = code.len > 3 ? geo_subdivision_parse(code)
						       : pack_subdivision(record->country, code);
		n += record->subdivisions[n] != 0;
	}
}

static void mmdb_read_record(const struct geo_db *db, MMDB_entry_s entry, struct geo_record *record)
{
	*record = (struct geo_record){ 0 };
	if (db->country_path && !mmdb_read_code(&entry, db->country_path, record->country) &&
	    db->dotted)
		mmdb_read_code(&entry, db->dotted_keys, record->country);
	for (size_t i = 0; !db->country_path && !record->country[0] && i < ARRAY_LEN(country_paths);
	     i++)
		mmdb_read_code(&entry, country_paths[i], record->country);
	for (size_t i = 0; !record->continent[0] && i < ARRAY_LEN(continent_paths); i++)
		mmdb_read_code(&entry, continent_paths[i], record->continent);
	for (size_t i = 0; !record->located && i < ARRAY_LEN(coordinate_paths); i++)
		record->located = mmdb_read_coordinates(&entry, coordinate_paths[i], record);
	for (size_t i = 0; !record->asn && i < ARRAY_LEN(asn_paths); i++)
		record->asn = mmdb_read_asn(&entry, asn_paths[i]);
	mmdb_read_subdivisions(&entry, record);
}

/* ---- conversion to a prefix tree ---- */

struct mmdb_cached_record { /* the cached value of a record */
	UT_hash_handle hh;
	uint32_t offset;
	uint32_t value;
};

struct mmdb_walk_frame {
	uint32_t node;
	prefix_part zero;
	uint8_t n_started; /* children started: 0, 1 or 2 */
};

struct mmdb_walk {
	const struct geo_db *db;
	struct prefix_tree *tree;
	geo_value_fn value;
	void *arg;
	struct mmdb_cached_record *cache;
	uint32_t skip_node; /* the IPv4 subtree inside an IPv6 tree; UINT32_MAX: none */
	struct mmdb_walk_frame stack[MAX_DEPTH + 1];
	unsigned depth, max_depth;
	size_t n_entered;
	prefix_part result;
	bool done;
};

static int mmdb_walk_cache(struct mmdb_walk *walk, uint32_t offset, uint32_t value)
{
	struct mmdb_cached_record *cached = calloc(1, sizeof(*cached));

	if (!cached)
		return err_new(-ENOMEM);
	cached->offset = offset;
	cached->value = value;
	if (!TABLE_ADD(walk->cache, span_of(&cached->offset, sizeof(cached->offset)), cached)) {
		free(cached);
		return err_new(-ENOMEM);
	}
	return 0;
}

static int mmdb_walk_value(struct mmdb_walk *walk, MMDB_entry_s entry, uint32_t *ret_value)
{
	struct mmdb_cached_record *cached = NULL;

	TABLE_FIND(walk->cache, span_of(&entry.offset, sizeof(entry.offset)), cached);
	if (cached) {
		*ret_value = cached->value;
		return 0;
	}
	struct geo_record record;
	mmdb_read_record(walk->db, entry, &record);
	uint32_t value = PREFIX_TREE_NONE;
	int r = walk->value(&record, walk->arg, &value);
	if (r < 0)
		return err_pass(r);

	*ret_value = value;
	return err_pass(mmdb_walk_cache(walk, entry.offset, value));
}

/* Passes a finished subtree to its parent frame, and joins and pops every complete frame. */
static int mmdb_walk_ascend(struct mmdb_walk *walk, prefix_part part)
{
	while (walk->depth > 0) {
		struct mmdb_walk_frame *top = &walk->stack[walk->depth - 1];
		if (top->n_started == 1) {
			top->zero = part;
			return 0;
		}
		int r = prefix_tree_join(walk->tree, top->zero, part, &part);
		if (r < 0)
			return err_pass(r);
		walk->depth--;
	}
	walk->result = part;
	walk->done = true;
	return 0;
}

static int mmdb_walk_descend(struct mmdb_walk *walk, uint64_t node)
{
	if (node == walk->skip_node)
		return mmdb_walk_ascend(walk, prefix_tree_leaf(PREFIX_TREE_NONE));
	if (walk->depth >= walk->max_depth || ++walk->n_entered > MAX_TREE_NODES)
		return err_new(-EINVAL); /* a loop in a damaged file */
	walk->stack[walk->depth++] = (struct mmdb_walk_frame){ .node = (uint32_t)node };
	return 0;
}

static int mmdb_walk_child(struct mmdb_walk *walk, uint8_t type, uint64_t record,
			   MMDB_entry_s entry)
{
	uint32_t value = PREFIX_TREE_NONE;
	int r;

	switch (type) {
	case MMDB_RECORD_TYPE_SEARCH_NODE:
		return mmdb_walk_descend(walk, record);
	case MMDB_RECORD_TYPE_EMPTY:
		return mmdb_walk_ascend(walk, prefix_tree_leaf(PREFIX_TREE_NONE));
	case MMDB_RECORD_TYPE_DATA:
		r = mmdb_walk_value(walk, entry, &value);
		return r < 0 ? r : mmdb_walk_ascend(walk, prefix_tree_leaf(value));
	default:
		return err_new(-EINVAL);
	}
}

static int mmdb_walk_step(struct mmdb_walk *walk)
{
	struct mmdb_walk_frame *top = &walk->stack[walk->depth - 1];
	MMDB_search_node_s node;

	if (MMDB_read_node(&walk->db->mmdb, top->node, &node) != MMDB_SUCCESS)
		return err_new(-EINVAL);
	if (top->n_started++ == 0)
		return mmdb_walk_child(walk, node.left_record_type, node.left_record,
				       node.left_record_entry);
	return mmdb_walk_child(walk, node.right_record_type, node.right_record,
			       node.right_record_entry);
}

static int mmdb_walk_start(struct mmdb_walk *walk, bool v4)
{
	const MMDB_s *mmdb = &walk->db->mmdb;
	bool v4_only = mmdb->metadata.ip_version == 4;

	walk->skip_node = UINT32_MAX;
	walk->max_depth = v4 ? 32 : MAX_DEPTH;
	if (v4)
		return mmdb_walk_descend(walk, v4_only ? 0 : mmdb->ipv4_start_node.node_value);
	if (v4_only)
		return mmdb_walk_ascend(walk, prefix_tree_leaf(PREFIX_TREE_NONE));
	walk->skip_node = mmdb->ipv4_start_node.node_value;
	return mmdb_walk_descend(walk, 0);
}

int geo_db_to_tree(const struct geo_db *db, bool v4, geo_value_fn value, void *arg,
		   struct prefix_tree **ret_tree)
{
	struct mmdb_walk *walk = calloc(1, sizeof(*walk));
	if (!walk)
		return err_new(-ENOMEM);
	walk->db = db;
	walk->value = value;
	walk->arg = arg;

	int r = prefix_tree_new(MAX_TREE_NODES, &walk->tree);
	if (r == 0)
		r = mmdb_walk_start(walk, v4);
	while (r == 0 && !walk->done)
		r = mmdb_walk_step(walk);
	if (r == 0)
		r = prefix_tree_finish(walk->tree, walk->result);
	if (r == 0)
		*ret_tree = TAKE(walk->tree);

	struct mmdb_cached_record *cached, *next;
	TABLE_FOREACH (walk->cache, cached, next) {
		TABLE_DELETE(walk->cache, cached);
		free(cached);
	}
	prefix_tree_free(walk->tree);
	free(walk);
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
	mmdb_read_record(db, found.entry, ret_record);
	return true;
}
