/* SPDX-License-Identifier: Apache-2.0
 *
 * peer_cert: checks the dates and names of a server's certificate, without its chain. This is a
 * health check, and authenticates nobody. The conn's thread.
 */
#pragma once

#include "core/net/conn.h"

enum peer_cert_status {
	PEER_CERT_VALID,
	PEER_CERT_EXPIRED,
	PEER_CERT_NOT_YET_VALID,
	PEER_CERT_WRONG_NAME,
};

/* `conn` is an open TLS connection. */
enum peer_cert_status peer_cert_check(const struct conn *conn, const char *host);
