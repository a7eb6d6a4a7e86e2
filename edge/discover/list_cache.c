/* SPDX-License-Identifier: Apache-2.0
 *
 * list_cache: saves a discovered list in the format of `discover.file`, which people can edit.
 */
#include "edge/discover/list_cache.h"

#include "core/base/error.h"
#include "core/state/state_file.h"

enum { NAME_BYTES = 256 };

int list_cache_path(const char *dir, const char *pool, char *ret_path)
{
	struct buf name;

	buf_init(&name, NAME_BYTES);
	buf_add_str(&name, "discovered-");
	buf_add_percent(&name, span_str(pool));
	buf_add_str(&name, ".json");
	const char *text = buf_text(&name);
	int r = text ? small_file_path(dir, text, ret_path) : err_new(-ENAMETOOLONG);
	buf_fini(&name);
	return err_pass(r);
}

int list_cache_read(const char *path, struct conf **ret_conf,
		    const struct origin_list_conf **ret_list)
{
	void *list;

	int r = state_file_load_json(path, &origin_list_section, ret_conf, &list);
	*ret_list = list;
	return err_pass(r);
}

static json_t *server_json(const struct origin_conf *server)
{
	json_t *json = json_pack("{s:s, s:i, s:i, s:b}", "address", server->address, "weight",
				 (int)server->weight, "max_connections",
				 (int)server->max_connections, "backup", server->backup);

	if (server->zone)
		json_object_set_new(json, "zone", json_string(server->zone));
	return json;
}

int list_cache_write(const char *path, const struct origin_conf *servers, size_t n,
		     bool has_removal)
{
	CLEANUP(json_drop) json_t *root = json_object();
	json_t *origins = json_array();

	for (size_t i = 0; i < n; i++)
		json_array_append_new(origins, server_json(&servers[i]));
	json_object_set_new(root, "origins", origins);
	int r = state_file_save_json(&state_json_cache, path, root); /* first, in case of a crash */
	if (r == 0 && has_removal)
		r = state_file_save_json(&state_json, path, root);
	if (r < 0 && r != -FORMAT_ENEWER && has_removal)
		(void)unlink(path);
	return err_pass(r);
}
