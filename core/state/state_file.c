/* SPDX-License-Identifier: Apache-2.0
 *
 * state_file: JSON is YAML, so that there is one reader.
 */
#include "core/state/state_file.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/conf_priv.h"
#include "core/log/log.h"
#include "core/state/format_version.h"

enum { MAX_BYTES = 8 << 20, MODE = 0600 };

int saved_write(const char *path, const json_t *root, bool sync)
{
	struct buf text;
	int r;

	buf_init(&text, MAX_BYTES);
	json_into(&text, root);
	buf_add_byte(&text, '\n');
	if (text.failed)
		r = err_new(-ENOMEM);
	else if (sync)
		r = format_write(&format_json, path, buf_span(&text), MODE);
	else
		r = format_write_soon(&format_json, path, buf_span(&text), MODE);
	buf_fini(&text);
	return err_pass(r);
}

static void log_damaged(const char *path, unsigned line, unsigned column, const char *reason)
{
	LOG_ERROR("saved.wrong", kv_str("file", path), kv_uint("line", line),
		  kv_uint("column", column), kv_str("reason", reason),
		  kv_str("so", "the file is ignored"));
}

int saved_read(const char *path, const struct conf_section *section, struct conf **ret_conf,
	       void **ret_root)
{
	CLEANUP(buf_fini) struct buf text;

	*ret_conf = NULL;
	*ret_root = NULL;
	buf_init(&text, MAX_BYTES);
	int r = format_read(&format_json, path, &text);
	if (r < 0 && r != -ENOENT && r != -FORMAT_ENEWER)
		log_damaged(path, 0, 0, err_text(r));
	if (r < 0)
		return 0;
	r = conf_read_saved(buf_span(&text), path, section, ret_conf, ret_root);
	if (r < 0)
		return err_pass(r);
	const struct conf_error *error = conf_error_at(*ret_conf, 0);
	if (error) {
		log_damaged(path, error->line, error->column, error->text);
		conf_free(TAKE(*ret_conf));
		*ret_root = NULL;
	}
	return 0;
}
