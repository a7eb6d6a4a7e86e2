/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/import_source.h"

#include "core/base/error.h"
#include "core/base/small_file.h"

const char *import_source_read(struct import *import, const char *path, struct span *ret_text)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, IMPORT_MAX_SOURCE_BYTES - import->n_source_bytes);
	if (++import->n_files > IMPORT_MAX_FILES)
		return import_printf(import, "more than %d files are included", IMPORT_MAX_FILES);
	int r = import->directory ? small_file_check_regular(path) : -ENOENT;
	if (r == 0)
		r = small_file_read(path, &text);
	if (r == -EFBIG)
		return import_printf(import, "the files together exceed %d MiB",
				     IMPORT_MAX_SOURCE_BYTES >> 20);
	if (r < 0)
		return r == -ENOTSUP ? "it is not a regular file" : err_text(r);
	if (text.len && memchr(text.at, 0, text.len))
		return "it is binary or UTF-16; save it as UTF-8";
	import->n_source_bytes += text.len;
	*ret_text = span_str(import_copy(import, span_skip_bom(buf_span(&text))));
	return NULL;
}

bool import_source_is_text(struct span word)
{
	bool is_ascii = true;

	for (size_t i = 0; i < word.len; i++) {
		uint8_t byte = word.at[i];
		if (byte == 0x7f || (byte < ' ' && byte != '\t' && byte != '\r' && byte != '\n'))
			return false;
		is_ascii &= byte < 0x80;
	}
	if (is_ascii)
		return true;
	CLEANUP(json_drop) json_t *valid = json_stringn((const char *)word.at, word.len);
	return valid != NULL;
}
