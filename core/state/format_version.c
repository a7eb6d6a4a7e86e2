/* SPDX-License-Identifier: Apache-2.0
 *
 * format_version: reads the version from the file on every call. A save checks the file that it
 * would replace, so a file that appears later is protected too, and saving resumes once it is moved
 * away.
 */
#include "core/state/format_version.h"

#include <stdio.h>

#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "core/log/log.h"

enum { JSON_PEEK_BYTES = 16 << 20, LOG_LINES_PER_S = 100 };

uint64_t format_number_after(struct span text, const char *prefix)
{
	uint64_t number = 0;
	size_t n_digits = 0;

	if (!span_starts(text, span_str(prefix)))
		return 0;
	text = span_trim(span_from(text, strlen(prefix)));
	while (n_digits < text.len && text.at[n_digits] >= '0' && text.at[n_digits] <= '9')
		n_digits++;
	if (n_digits && !span_to_u64(span_first(text, n_digits), UINT64_MAX, &number))
		return UINT64_MAX;
	return number;
}

uint64_t format_number_in_line(struct span text, const char *prefix)
{
	uint64_t number = 0;
	struct span line;

	while (!number && span_cut(&text, '\n', &line))
		number = format_number_after(span_trim(line), prefix);
	return number;
}

uint64_t format_number_in_json(struct span text, const char *key)
{
	char error[160];
	CLEANUP(json_drop) json_t *root = json_from(text, text.len, error, sizeof(error));
	const json_t *value = json_object_get(root, key);
	double number = json_number_value(value);

	if (json_is_string(value))
		return format_number_after(span_str(json_string_value(value)), "");
	return number < 1 ? 0 : (uint64_t)MIN(number, (double)UINT32_MAX);
}

static uint64_t json_version(struct span start)
{
	return format_number_in_json(start, "version");
}

const struct format format_plain = { NULL, FORMAT_PEEK_BYTES };
const struct format format_json = { json_version, JSON_PEEK_BYTES };

/* The whole line must match: a zone file may begin with a record such as `version 300 TXT …`. */
static uint64_t first_line_version(struct span start)
{
	const struct span word = SPAN_LIT("version ");
	struct span line = span_first(start, span_find(start, '\n'));
	uint64_t version = 0;

	if (span_starts(line, word))
		(void)span_to_u64(span_trim(span_from(line, word.len)), UINT64_MAX, &version);
	return version;
}

int format_check_version(const char *path, uint64_t version)
{
	static struct log_site site = { .max_per_s = LOG_LINES_PER_S }; /* one line for each file */

	if (version <= FORMAT_VERSION)
		return 0;
	const struct log_field fields[] = {
		kv_str("file", path),
		kv_uint("version", version),
		kv_uint("supported", FORMAT_VERSION),
		kv_str("msg", "the file has a newer format than this release supports; it is not "
			      "used and is left untouched; run the release that wrote it, or move "
			      "the file away"),
	};
	log_write(&site, LOG_LEVEL_ERROR, "format.newer", fields, ARRAY_LEN(fields));
	return err_new(-FORMAT_ENEWER);
}

int format_check(const struct format *format, const char *path)
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, format->peek_bytes);
	int r = disk_read_at(path, 0, format->peek_bytes, &bytes);
	if (!bytes.len)
		return r == -ENOMEM || r == -DISK_EHUNG ? err_pass(r) : 0;
	const struct span start = buf_span(&bytes);
	uint64_t version = first_line_version(start);
	if (!version && format->version)
		version = format->version(start);
	explicit_bzero(bytes.at, bytes.len); /* it may be a private key */
	return err_pass(format_check_version(path, version));
}

int format_read(const struct format *format, const char *path, struct buf *buf)
{
	int r = format_check(format, path);

	return err_pass(r < 0 ? r : small_file_read(path, buf));
}
