/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_event: the format is one letter for the kind, one for the mode, and the text.
 */
#include "edge/control/purge_event.h"

#include "core/base/obj.h"

enum { HEAD_BYTES = 2 };

/* Indexed by purge_kind and purge_mode. Journals and the wire hold them, so they never change. */
static const char kinds[] = "upta", hows[] = "gsd";

void purge_event_put(struct buf *out, const struct edge_purge *purge)
{
	buf_add_byte(out, (uint8_t)kinds[purge->kind]);
	buf_add_byte(out, (uint8_t)hows[purge->how]);
	buf_add(out, purge->text);
}

bool purge_event_read(struct span bytes, struct edge_purge *ret_purge)
{
	const char *kind =
		bytes.len >= HEAD_BYTES && bytes.at[0] ? strchr(kinds, bytes.at[0]) : NULL;
	const char *how = bytes.len >= HEAD_BYTES && bytes.at[1] ? strchr(hows, bytes.at[1]) : NULL;

	if (!kind || !how || bytes.len > HEAD_BYTES + PURGE_MAX_BYTES)
		return false;
	*ret_purge = (struct edge_purge){ .kind = (enum purge_kind)(kind - kinds),
					  .how = (enum purge_mode)(how - hows),
					  .text = span_from(bytes, HEAD_BYTES) };
	return true;
}
