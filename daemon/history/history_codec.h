/* SPDX-License-Identifier: Apache-2.0
 *
 * history_codec: the file `history` (docs/reference/formats.md). Pure.
 */
#pragma once

#include "core/base/buf.h"
#include "daemon/history/history.h"

enum { HISTORY_FILE_MAX_BYTES = 32 << 20 };

void history_encode(const struct history *history, struct buf *out);
/* Adds the file's content to `history`. False: it is damaged, and only its start was added. */
bool history_decode(struct span bytes, struct history *history);
