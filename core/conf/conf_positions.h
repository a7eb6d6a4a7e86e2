/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_positions: lets checks add values that the file only implies, with positions for their
 * errors. Threads: as conf.h.
 */
#pragma once

#include "core/conf/conf.h"

/* As conf_root(), before the configuration is shared. */
void *conf_root_mutable(struct conf *conf);
/* Returns a copy of a bound list of `n` sections, followed by `n_more` that have their defaults.
 * The old items keep their positions in the file. `items` may be NULL. NULL: out of memory. */
void *conf_list_extend(struct conf *conf, const struct conf_section *section, const void *items,
		       size_t n, size_t n_more);
/* Findings about the `len` bytes at `derived` are reported where the file has `value`. */
void conf_position_copy(struct conf *conf, const void *derived, size_t len, const void *value);
