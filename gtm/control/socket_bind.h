/* SPDX-License-Identifier: Apache-2.0
 *
 * socket_bind: binds each worker's UDP, TCP and TLS sockets for the configured DNS addresses.
 * Control thread.
 */
#pragma once

#include "gtm/worker/worker.h"

/* Binds the sockets of all workers; the caller frees the array. Errors: those of sock_get(), which
 * are logged and added to the configuration's errors. */
int gtm_bind_sockets(const struct daemon *daemon, const struct gtm_config *config,
		     struct dns_socket **ret_sockets);
/* A socket as in gtm/transport/tcp_handover.h, at the path of the upgrade socket plus `suffix`, or
 * HANDOVER_NONE if binary upgrades are off. Errors: those of sock_get(), which are logged. */
int gtm_bind_handover(const struct daemon *daemon, const char *purpose, const char *suffix,
		      int *ret_fd);
/* Gives each worker its sockets. Errors: those of gtm_worker_set_sockets(). */
int gtm_assign_sockets(const struct daemon *daemon, const struct gtm_config *config,
		       const struct dns_socket *sockets);
