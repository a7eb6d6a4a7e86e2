/* SPDX-License-Identifier: Apache-2.0
 *
 * check_files: a route's `files`.
 */
#include <errno.h>
#include <unistd.h>

#include "core/base/error.h"
#include "edge/conf/check_priv.h"

static void names_of_files_check(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (names[i] && (!names[i][0] || names[i][0] == '/' || strstr(names[i], "..")))
			conf_fault(conf, &names[i],
				   "\"%s\" is not a valid index file: expected a relative name "
				   "without \"..\"",
				   names[i]);
	}
}

static void codings_check(struct conf *conf, const struct files_conf *files)
{
	enum http_coding coding;

	for (size_t i = 0; i < files->n_precompressed; i++) {
		const char *const *name = &files->precompressed[i];
		if (*name && !files_coding_find(span_str(*name), &coding))
			conf_fault(conf, name,
				   "\"%s\" is not a supported encoding: expected br, gzip or zstd",
				   *name);
	}
}

static void types_check(struct conf *conf, const struct files_conf *files)
{
	for (size_t i = 0; i < files->n_types; i++) {
		const struct file_type_conf *type = &files->types[i];
		if (!type->type || !type->type[0])
			conf_fault(conf, &type->extension, "expected the content type of \"%s\"",
				   type->extension);
		if (type->extension[0] == '.')
			conf_fault(conf, &type->extension, "expected \"%s\", without the dot",
				   type->extension + 1);
		field_value_check(conf, &type->type);
	}
	if (files->default_type && files->default_type[0])
		field_value_check(conf, &files->default_type);
	field_value_check(conf, &files->charset);
	field_value_check(conf, &files->cache_control);
}

/* It may come later, from a mount or a deployment. */
static void root_check(struct conf *conf, const struct files_conf *files)
{
	if (files->root && access(files->root, R_OK | X_OK) < 0)
		conf_warn(conf, &files->root, "cannot read the directory %s: %s", files->root,
			  err_text(-errno));
	if (!file_can_open())
		conf_fault(conf, files,
			   "`files` needs the openat2() system call: use Linux 5.6 or later, and "
			   "allow the call in the container's seccomp profile");
}

void files_check(struct conf *conf, const struct route_conf *route)
{
	const struct files_conf *files = &route->files;
	struct files *made = NULL;
	const void *place = files;
	char text[FILES_TEXT] = "out of memory";

	if (!files->set)
		return;
	root_check(conf, files);
	names_of_files_check(conf, files->index, files->n_index);
	codings_check(conf, files);
	types_check(conf, files);
	if (files->strip_prefix && !route->path.prefix)
		conf_fault(conf, &files->strip_prefix,
			   "\"strip_prefix\" needs a route with \"path.prefix\"");
	if (files->strip_prefix && (route->rewrite.prefix || route->rewrite.path))
		conf_fault(conf, &files->strip_prefix,
			   "\"strip_prefix\" and \"rewrite\" both change the path: remove one");
	if (conf_n_errors(conf) == 0 && files_new(files, SPAN_NONE, &made, &place, text) < 0)
		conf_fault(conf, place, "%s", text);
	files_free(made);
}
