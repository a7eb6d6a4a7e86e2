/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_derived: positions and templates are recorded by address, so they move with a list's items.
 */
#include "core/conf/conf_derived.h"

#include <stdio.h>

#include "core/conf/conf_priv.h"

void *conf_root_mutable(struct conf *conf)
{
	return conf->root;
}

struct list_move {
	const uint8_t *from, *to;
	size_t len;
};

static void move_position(struct conf *conf, struct conf_pos *pos, const struct list_move *move)
{
	uintptr_t offset = (uintptr_t)pos->at - (uintptr_t)move->from;
	char key[32];

	if (offset >= move->len)
		return;
	const char *template = conf_template(conf, pos->at);

	pos->at = move->to + offset;
	if (!template)
		return;
	snprintf(key, sizeof(key), "%p", (const void *)pos->at);
	conf->no_memory |=
		json_object_set_new(conf->templates, key, json_string_nocheck(template)) < 0;
}

void *conf_list_extend(struct conf *conf, const struct conf_section *section, const void *items,
		       size_t n, size_t n_more)
{
	uint8_t *copy = conf_alloc(conf, (n + n_more) * section->struct_size);
	const struct list_move move = { items, copy, n * section->struct_size };

	if (!copy)
		return NULL;
	if (n)
		memcpy(copy, items, move.len);
	for (size_t i = n; i < n + n_more; i++)
		conf_bind_defaults(conf, section, copy + i * section->struct_size);
	for (size_t i = 0; n && i < conf->n_positions; i++)
		move_position(conf, &conf->positions[i], &move);
	if (n)
		conf_pos_reindex(conf);
	for (size_t i = 0; i < conf->n_damaged; i++)
		move_position(conf, &conf->damaged[i], &move);
	return conf->no_memory ? NULL : copy;
}

void conf_position_copy(struct conf *conf, const void *derived, size_t len, const void *value)
{
	const struct conf_pos *pos = conf_pos_find(conf, value);

	if (pos)
		conf_pos_add(conf, derived, len,
			     (yaml_mark_t){ .index = pos->file_index,
					    .line = pos->line - 1,
					    .column = pos->column - 1 });
}
