/* SPDX-License-Identifier: Apache-2.0
 *
 * import_alt_svc: nginx and HAProxy have separate QUIC listeners, and send Alt-Svc by a header
 * rule. The edge does both for a TLS listener with `http3: true`.
 */
#pragma once

#include "ctl/import/import.h"

/* Translates the QUIC listener `at`. `listener` is the TLS listener on the same address; if it is
 * NULL, this reports an error. */
void import_http3_enable(struct import *import, const struct directive *at, json_t *listener);
/* True: the edge's own Alt-Svc replaces this response header. `value` is a template, or NULL. */
bool import_http3_replaces_header(struct import *import, const struct directive *at,
				  const char *name, const char *value);
