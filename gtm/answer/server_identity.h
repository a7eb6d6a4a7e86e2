/* SPDX-License-Identifier: Apache-2.0
 *
 * server_identity: what this server says of itself to those who ask for it, and how it knows whom
 * it has seen before. Read by all workers.
 */
#pragma once

#include "gtm/answer/cookie.h"

struct server_self {
	/* Empty: not configured. At most 255 bytes each. */
	struct span nsid;              /* RFC 5001 */
	struct span identity;          /* id.server and hostname.bind in class CH (RFC 4892) */
	struct span version;           /* version.server and version.bind */
	struct cookie_secrets cookies; /* if n is 0, the process's secrets apply */
};

static inline const struct cookie_secrets *server_cookies(const struct server_self *self)
{
	return self->cookies.n ? &self->cookies : cookie_secrets_now();
}
