/* SPDX-License-Identifier: Apache-2.0
 *
 * conf: loads a configuration file. conf_yaml.c builds the tree, conf_bind.c binds it,
 * conf_scalar.c parses values, conf_errors.c collects errors, conf_help.c prints the reference.
 */
#include "core/conf/conf_priv.h"

#include <fcntl.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { ARENA_BYTES = 512 << 20, READ_BYTES = 64 << 10 };

static void conf_drop(struct conf **conf)
{
	conf_free(*conf);
}

/* The absolute directory, with no final slash except for the root. If it cannot be resolved, it is
 * returned as given. NULL: out of memory. */
static char *absolute_dir_of(const char *path)
{
	char given[PATH_MAX];
	const char *slash = strrchr(path, '/');
	int len = slash ? (int)MIN(slash - path, PATH_MAX - 1) : 0;

	snprintf(given, sizeof(given), "%.*s", slash ? MAX(len, 1) : 1, slash ? path : ".");
	char *real = realpath(given, NULL);
	return real || errno == ENOMEM ? real : strdup(given);
}

static int conf_new(const char *name, const struct conf_section *section, struct conf **ret_conf,
		    void **ret_root)
{
	CLEANUP(conf_drop) struct conf *conf = OBJ_NEW(struct conf, CONF_KIND);

	if (!conf)
		return err_new(-ENOMEM);
	arena_init(&conf->arena, ARENA_BYTES);
	snprintf(conf->file, sizeof(conf->file), "%s", name);
	conf->section = section;
	conf->dir = absolute_dir_of(name);
	conf->root = conf_alloc(conf, section->struct_size);
	if (!conf->dir || !conf->root)
		return err_new(-ENOMEM);
	conf_bind_defaults(conf, section, conf->root);
	if (conf->no_memory)
		return err_new(-ENOMEM);
	*ret_root = conf->root;
	*ret_conf = TAKE(conf);
	return 0;
}

void conf_free(struct conf *conf)
{
	if (!conf)
		return;
	MUST(conf->kind == CONF_KIND);
	arena_fini(&conf->arena);
	free(conf->positions);
	free(conf->dir);
	OBJ_FREE(conf);
}

void conf_each_path(const struct conf *conf, void (*fn)(const char *path))
{
	fn(conf->file);
	for (const struct conf_path *item = conf->paths; item; item = item->next)
		fn(item->path);
}

const void *conf_root(const struct conf *conf)
{
	return conf->root;
}

const void *conf_section_get(const struct conf *conf, const struct conf_section *section)
{
	const struct conf_key *key = conf->section->keys;

	for (; key->section != section; key++)
		MUST(key->type != CONF_TYPE_END);
	return (const uint8_t *)conf->root + key->offset;
}

void *conf_alloc(struct conf *conf, size_t len)
{
	void *at = arena_take(&conf->arena, len ? len : 1);

	if (at)
		memset(at, 0, len);
	else
		conf->no_memory = true;
	return at;
}

static void conf_parse(struct conf *conf, struct span text, const struct conf_section *section,
		       void *root)
{
	if (text.len > CONF_MAX_BYTES) {
		conf_error_add(conf, 0, 0, "larger than 8MiB");
		conf->is_unbound = true;
		return;
	}
	conf->text = span_of(arena_copy_str(&conf->arena, text), text.len);
	if (!conf->text.at) {
		conf->no_memory = true;
		return;
	}
	CLEANUP(conf_yaml_fini) struct conf_yaml yaml;

	if (conf_yaml_load(&yaml, conf->text))
		conf_bind_document(conf, &yaml.document, section, root);
	else
		conf->is_unbound = true;
	conf->no_memory |= yaml.error.no_memory;
	if (yaml.error.text[0])
		conf_error_add(conf, yaml.error.line, yaml.error.column, "%s", yaml.error.text);
}

static int parse_conf_text(struct span text, const char *name, const struct conf_section *section,
			   bool skips_unknown_keys, struct conf **ret_conf, void **ret_root)
{
	CLEANUP(conf_drop) struct conf *conf = NULL;
	void *root = NULL;
	int r = conf_new(name, section, &conf, &root);

	if (r < 0)
		return err_pass(r);
	MUST(conf);
	conf->skips_unknown_keys = skips_unknown_keys;
	conf_parse(conf, text, section, root);
	if (conf->no_memory)
		return err_new(-ENOMEM);
	*ret_root = root;
	*ret_conf = TAKE(conf);
	return 0;
}

int conf_read_text(struct span text, const char *name, const struct conf_section *section,
		   struct conf **ret_conf, void **ret_root)
{
	return err_pass(parse_conf_text(text, name, section, false, ret_conf, ret_root));
}

int conf_read_saved(struct span text, const char *name, const struct conf_section *section,
		    struct conf **ret_conf, void **ret_root)
{
	return err_pass(parse_conf_text(text, name, section, true, ret_conf, ret_root));
}

/* Reads until EOF, or until the file is known to be too large. Errors: those of open and read. */
static int read_conf_bytes(const char *path, struct buf *text)
{
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n;

	if (fd < 0)
		return -errno;
	do {
		uint8_t *space = buf_reserve(text, READ_BYTES);
		if (!space)
			return -ENOMEM;
		n = read(fd, space, READ_BYTES);
		if (n > 0)
			buf_grew(text, (size_t)n);
	} while ((n > 0 && text->len <= CONF_MAX_BYTES) || (n < 0 && errno == EINTR));
	return n < 0 ? -errno : 0;
}

int conf_read_file(const char *path, const struct conf_section *section, struct conf **ret_conf,
		   void **ret_root)
{
	struct buf text;
	int r;

	buf_init(&text, CONF_MAX_BYTES + 2 * READ_BYTES);
	r = read_conf_bytes(path, &text);
	if (r == -ENOMEM) {
		r = err_new(-ENOMEM);
	} else if (r < 0) {
		struct conf *conf = NULL;
		const char *reason = err_text(r);
		r = conf_new(path, section, &conf, ret_root);
		if (r == 0) {
			conf_error_add(conf, 0, 0, "cannot be read: %s", reason);
			conf->is_unbound = true;
			*ret_conf = conf;
		}
	} else {
		r = conf_read_text(buf_span(&text), path, section, ret_conf, ret_root);
	}
	buf_fini(&text);
	return r;
}
