/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_tls: the certificate of the admin API's TLS port. Control thread only.
 */
#pragma once

#include "core/admin/admin.h"

/* Borrowed until the next call or connection. NULL: there is no such port. The files are otherwise
 * read only when a client connects; `rereads` does so now, at most every 10 s. */
const struct tls_context *admin_tls_context(struct admin *admin, bool rereads);
