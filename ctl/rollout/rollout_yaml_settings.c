/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_yaml_settings: a bundle is unpacked first, because its settings can name its files.
 */
#include "ctl/rollout/rollout_yaml_settings.h"

#include "core/base/error.h"
#include "core/tls/tls.h"

/* Every file in the directory reaches all members. */
static void check_password_file(struct conf *conf, const char *path, const char *const *file)
{
	CLEANUP(free_drop) char *dir = strndup(path, strlen(path) - strlen(ROLLOUT_YAML));
	CLEANUP(free_drop) char *root = dir ? realpath(dir, NULL) : NULL;
	CLEANUP(free_drop) char *real = realpath(*file, NULL);

	if (root && real && span_starts(span_str(real), span_str(root)) &&
	    real[strlen(root)] == '/')
		conf_error(conf, file,
			   "this file is in the configuration directory, which every member "
			   "receives; move it outside");
}

/* `path` NULL: the defaults. */
static int read_settings_at(struct ctl *ctl, const char *path, struct settings_file *file)
{
	void *root;
	int r = path ? conf_read_file(path, &rollout_settings_section, &file->conf, &root)
		     : conf_read_text(SPAN_LIT("{}"), ROLLOUT_YAML, &rollout_settings_section,
				      &file->conf, &root);

	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	file->settings = root;
	rollout_settings_check(file->conf, file->settings);
	if (path && file->settings->etcd.password_file)
		check_password_file(file->conf, path, &file->settings->etcd.password_file);
	tls_client_check_certificate(file->conf, &file->settings->etcd.certificate);
	conf_print_warnings(file->conf, &ctl->err);
	if (conf_n_errors(file->conf) == 0)
		return COMMAND_OK;
	conf_print_errors(file->conf, &ctl->err);
	return COMMAND_CONFIG;
}

int settings_file_read_dir(struct ctl *ctl, const char *dir, struct settings_file *file)
{
	char path[SMALL_FILE_PATH_MAX];

	if (small_file_path(dir, ROLLOUT_YAML, path) < 0)
		return command_fail(ctl, COMMAND_USAGE, "the directory's path is too long");
	return read_settings_at(ctl, access(path, F_OK) == 0 ? path : NULL, file);
}

int settings_file_read_bundle(struct ctl *ctl, const struct bundle *bundle,
			      struct settings_file *file)
{
	if (!bundle_find(bundle, ROLLOUT_YAML))
		return read_settings_at(ctl, NULL, file);
	int r = temp_tree_create(&file->tree);
	for (size_t i = 0; r == 0 && i < bundle->n_files; i++)
		r = temp_tree_add(&file->tree, ".", &bundle->files[i]);
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot unpack the bundle to read its %s: %s; check TMPDIR",
				    ROLLOUT_YAML, err_text(r));
	return settings_file_read_dir(ctl, file->tree.dir, file);
}

void settings_file_fini(struct settings_file *file)
{
	conf_free(TAKE(file->conf));
	file->settings = NULL;
	temp_tree_remove(&file->tree);
}
