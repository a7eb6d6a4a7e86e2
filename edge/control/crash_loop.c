/* SPDX-License-Identifier: Apache-2.0
 *
 * crash_loop: a file that cannot be read or written only means that crashes go unnoticed.
 */
#include "edge/control/crash_loop.h"

#include "core/state/state_file.h"

enum { MAX_FILE_BYTES = 4096, MAX_CRASHES = 255 };

unsigned crash_loop_count(const char *path)
{
	CLEANUP(buf_fini) struct buf text;
	char why[160];

	buf_init(&text, MAX_FILE_BYTES);
	/* On a read-only disk, the file outlasts clean stops too. */
	if (!path[0] || state_file_load(&state_json_cache, path, &text) < 0 ||
	    state_file_remove(&state_json_cache, path) < 0)
		return 0;
	CLEANUP(json_drop)
	json_t *root = json_from(buf_span(&text), MAX_FILE_BYTES, why, sizeof(why));
	json_int_t n = json_integer_value(json_object_get(root, "crashes"));
	return n < 0 ? 1 : n < MAX_CRASHES ? (unsigned)n + 1 : MAX_CRASHES;
}

void crash_loop_mark_running(const char *path, unsigned n_crashes)
{
	CLEANUP(json_drop) json_t *root = json_pack("{s:i}", "crashes", (int)n_crashes);

	if (path[0] && root)
		(void)state_file_save_json(&state_json_cache, path, root);
}

void crash_loop_mark_stopped(const char *path)
{
	if (path[0])
		(void)state_file_remove(&state_json_cache, path);
}
