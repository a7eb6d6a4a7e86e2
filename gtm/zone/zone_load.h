/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_load: reads a zone file (RFC 1035 5) with $ORIGIN, $TTL, $INCLUDE and $GENERATE. Control
 * thread or pool: it blocks.
 */
#pragma once

#include "core/base/buf.h"
#include "gtm/zone/zone.h"

struct zone_steer_name {
	const char *name;
	struct zone_steered steered;
};
struct zone_source {
	const char *path, *origin;
	const struct zone_steer_name *steer;
	size_t n_steer;
	zone_sign_fn sign; /* NULL: the zone stays as it is */
	const void *signer;
	const _Atomic bool *stop; /* becomes true when nobody waits any more; NULL: never */
	/* Optional outputs, which are appended to even if the load fails. */
	struct buf
		*included; /* each $INCLUDE path, readable or not, with a NUL; paths may repeat */
	struct buf *warnings; /* lines of "file:line: text" */
};

/* Every fault is appended to `errors` as "file:line: text"; with any, -EINVAL. -ENOENT and other
 * -errno: the file cannot be read (it is said there too). -ENOMEM, -ECANCELED. */
int zone_load(const struct zone_source *source, struct buf *errors, struct zone **ret_zone);
