/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_store: each read is verified against the reference, so a damaged file is fetched again.
 */
#include "core/conf/secret_store.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "core/base/crypto.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"

/* `name` is NULL for the salt. */
static int secret_file_path(const char *state_dir, const char *id, const char *name, char *ret_path)
{
	int n = snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s" SECRET_STORE_DIR "%s%s%.127s",
			 state_dir, id, name ? "." : "", name ? basename(name) : "");

	return n < SMALL_FILE_PATH_MAX ? 0 : err_new(-ENAMETOOLONG);
}

int secret_store_path(const char *state_dir, const struct secret_ref *ref, char *ret_path)
{
	return err_pass(secret_file_path(state_dir, ref->id, ref->name, ret_path));
}

int secret_store_add(const char *state_dir, const struct secret_ref *ref, struct span salted)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = secret_ref_matches(ref, salted) ? secret_store_path(state_dir, ref, path)
						: err_new(-EBADMSG);

	if (r < 0)
		return err_pass(r);
	bool has_value = secret_store_has(state_dir, ref);
	r = make_parent_dirs(path, strlen(state_dir), 0700);
	if (r == 0 && !has_value)
		r = small_file_write(path, span_from(salted, SECRET_SALT_BYTES), 0600);
	if (r == 0)
		r = secret_file_path(state_dir, ref->id, NULL, path);
	if (r == 0 && !has_value)
		r = small_file_write(path, span_first(salted, SECRET_SALT_BYTES), 0600);
	if (r == 0) /* the salt's time is the secret's age */
		(void)disk_touch(path);
	return err_pass(r);
}

bool secret_store_read(const char *state_dir, const struct secret_ref *ref, struct buf *salted)
{
	char path[SMALL_FILE_PATH_MAX];

	buf_reset(salted);
	return secret_file_path(state_dir, ref->id, NULL, path) == 0 &&
	       small_file_read(path, salted) == 0 && secret_store_path(state_dir, ref, path) == 0 &&
	       small_file_read(path, salted) == 0 && secret_ref_matches(ref, buf_span(salted));
}

bool secret_store_has(const char *state_dir, const struct secret_ref *ref)
{
	CLEANUP(buf_fini) struct buf salted;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	bool has_it = secret_store_read(state_dir, ref, &salted);
	crypto_wipe(salted.at, salted.len);
	return has_it;
}

/* Errors: -EINVAL (it is not a reference), those of the disk. */
static int read_ref_file(const char *files_dir, const char *ref_path, struct secret_ref *ret_ref)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, SECRET_REF_MAX_BYTES);
	int r = small_file_path(files_dir, ref_path, path);
	if (r == 0)
		r = small_file_read(path, &text);
	if (r == 0 && !secret_ref_of_file(ref_path, buf_span(&text), ret_ref))
		r = err_new(-EINVAL);
	return err_pass(r);
}

bool secret_store_find_ref(const char *files_dir, const char *name, struct secret_ref *ret_ref)
{
	char path[SECRET_REF_PATH_MAX];

	return read_ref_file(files_dir, secret_ref_path(name, path), ret_ref) == 0;
}

static void secret_dir_drop(DIR **dir)
{
	if (*dir)
		closedir(*dir);
}

/* Skips hidden entries. NULL at the end, or if `dir` is NULL. */
static const char *next_visible_name(DIR *dir)
{
	for (const struct dirent *entry; dir && (entry = readdir(dir));) {
		if (entry->d_name[0] != '.')
			return entry->d_name;
	}
	return NULL;
}

void secret_store_list_refs(const char *files_dir, struct buf *out)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf names;
	struct secret_ref ref;

	buf_init(&names, SIZE_MAX);
	int r = small_file_path(files_dir, SECRET_REF_DIR, path);
	if (r == 0)
		r = disk_list(path, &names);
	out->failed |= r < 0 && r != -ENOENT;
	for (struct span rest = buf_span(&names), name; rest.len && span_cut(&rest, '\0', &name);) {
		(void)small_file_path(SECRET_REF_DIR, (const char *)name.at, path);
		r = read_ref_file(files_dir, path, &ref);
		if (r == 0)
			secret_ref_print(&ref, out);
		out->failed |= r < 0 && r != -EINVAL;
	}
}

/* The IDs in all stored revisions, as a set. NULL: a revision cannot be read. */
static json_t *list_used_secret_ids(const char *state_dir)
{
	char root[SMALL_FILE_PATH_MAX], path[SMALL_FILE_PATH_MAX];
	CLEANUP(secret_dir_drop)
	DIR *dir = small_file_path(state_dir, "rollout/files", root) == 0 ? opendir(root) : NULL;
	CLEANUP(json_drop) json_t *ids = json_object();
	CLEANUP(buf_fini) struct buf refs;
	struct secret_ref ref;

	buf_init(&refs, SIZE_MAX);
	for (const char *name; (name = next_visible_name(dir));) {
		if (small_file_path(root, name, path) == 0)
			secret_store_list_refs(path, &refs);
	}
	for (struct span rest = buf_span(&refs); secret_ref_parse(&rest, &ref);)
		refs.failed |= json_object_set(ids, ref.id, json_true()) < 0;
	return dir && !refs.failed ? TAKE(ids) : NULL;
}

void secret_store_prune(const char *state_dir)
{
	char path[SMALL_FILE_PATH_MAX], id[2 * SECRET_ID_BYTES + 1];
	CLEANUP(secret_dir_drop)
	DIR *dir = secret_file_path(state_dir, "", NULL, path) == 0 ? opendir(path) : NULL;
	CLEANUP(json_drop) json_t *used = dir ? list_used_secret_ids(state_dir) : NULL;
	struct stat st;

	for (const char *name; used && (name = next_visible_name(dir));) {
		snprintf(id, sizeof(id), "%.32s", name);
		if (!json_object_get(used, id) &&
		    (fstatat(dirfd(dir), id, &st, 0) == 0 ||
		     fstatat(dirfd(dir), name, &st, 0) == 0) &&
		    time(NULL) - st.st_mtime > SECRET_STORE_UNUSED_S)
			(void)unlinkat(dirfd(dir), name, 0);
	}
}
