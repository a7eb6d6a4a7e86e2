/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_input: content is hashed with the process's secret, so that nobody can write a changed file
 * that looks unchanged. Paths are not hashed, because each revision has its own directory.
 */
#include "gtm/zone/zone_input.h"

#include "core/state/format_version.h"
#include "gtm/zone/zone_build.h"

int zone_input_stat(struct zone_input *file, const char *path)
{
	if (!file->is_read && stat(path, &file->st) < 0)
		return err_new(-errno);
	return S_ISREG(file->st.st_mode) ? 0 : err_new(-ENOTSUP);
}

int zone_input_read(struct zone_input *file, const char *path, uint64_t *hash)
{
	if (!file->is_read) {
		free(file->text.at);
		buf_init(&file->text, SIZE_MAX);
		int r = small_file_read(path, &file->text);
		/* format_read() would open each file twice. */
		if (r == 0 && span_starts(buf_span(&file->text), SPAN_LIT("version ")))
			r = format_check(&format_plain, path);
		if (r < 0)
			return err_pass(r);
		file->hash = hash_keyed(buf_span(&file->text));
		file->is_read = true;
	}
	*hash = hash_fixed(span_of(&file->hash, sizeof(file->hash)), *hash) ?: 1;
	return 0;
}

void zone_input_fini(struct zone_input *file)
{
	buf_fini(&file->text);
	file->is_read = false;
}

bool zone_input_may_expand(const struct zone_input *file)
{
	struct span text = buf_span(&file->text);

	for (size_t at; (at = span_find(text, '$')) + 1 < text.len;
	     text = span_from(text, at + 1)) {
		if (span_find(SPAN_LIT("GgIi"), text.at[at + 1]) < 4)
			return true;
	}
	return false;
}

uint64_t zone_input_hash_settings(const struct zone_source *source)
{
	uint64_t hash = hash_fixed(span_str(source->origin), source->steering_replaces);

	_Static_assert(sizeof(struct zone_steered) == 8, "no padding is hashed");
	for (size_t i = 0; i < source->n_steer; i++) {
		const struct zone_steer_name *steer = &source->steer[i];

		hash = hash_fixed(span_str(steer->name), hash);
		hash = hash_fixed(span_of(&steer->steered, sizeof(steer->steered)), hash);
	}
	return hash;
}

int zone_input_reuse(const struct zone *before, struct zone **ret_zone)
{
	int r = zone_share_block(before, ret_zone);

	if (r == 0)
		(*ret_zone)->input_hash = before->input_hash;
	return err_pass(r);
}
