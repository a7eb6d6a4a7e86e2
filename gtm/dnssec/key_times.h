/* SPDX-License-Identifier: Apache-2.0
 *
 * key_times: when a key is published, signs and goes: the lines that BIND's dnssec-keygen and
 * dnssec-settime write into .private. Whoever reads the file takes each step at that moment, so
 * that several servers of one folder need no other agreement.
 */
#pragma once

#include "core/base/buf.h"

struct key_times {                             /* since 1970; 0: not said */
	int64_t publish_s;                     /* in the zone, from then on */
	int64_t activate_s;                    /* signs */
	int64_t inactive_s;                    /* signs no more */
	int64_t delete_s;                      /* is in the zone no more */
	int64_t sync_publish_s, sync_delete_s; /* the parent shall have its DS (CDS, RFC 7344) */
	int64_t ds_publish_s;                  /* the parent was seen to have it */
};

/* `text`: of the file. A time that is none is -EINVAL; what else stands there is passed over. */
int key_times_read(struct span text, struct key_times *ret_times);
/* The same text, with these times in it. */
void key_times_write(struct span text, const struct key_times *times, struct buf *out);
