/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_lifecycle: the life cycle of `dns.xdp`. Without that section, `xdp` is NULL and these
 * functions do nothing. The control thread.
 */
#pragma once

#include <stdbool.h>

struct daemon;
struct gtm_config;
struct gtm_xdp;

/* Loads the filters and creates the sockets, and then drops the capabilities that this needed. Call
 * it before any other thread starts. `config` points to the program's variable. Errors: -ENOMEM,
 * the kernel's; *ret_xdp must be closed even then. */
int gtm_xdp_open(const struct daemon *daemon, struct gtm_config *const *config,
		 struct gtm_xdp **ret_xdp);
/* Call it before entering the sandbox. Errors: those of gtm_bind_handover(). */
int gtm_xdp_attach(struct gtm_xdp *xdp);
/* Call it once this process serves. The workers get the queues as these become free. */
void gtm_xdp_start(struct gtm_xdp *xdp);
/* Call it when `dns.listen` may have changed. */
void gtm_xdp_update(struct gtm_xdp *xdp);
/* While suspended, all queries go to the UDP sockets, where the faults of drills apply. */
void gtm_xdp_suspend(struct gtm_xdp *xdp, bool is_suspended);
/* Shares the attachments with the new process of a binary upgrade. */
void gtm_xdp_offer(struct gtm_xdp *xdp);
/* Call it after the workers have stopped. */
void gtm_xdp_close(struct gtm_xdp *xdp);
