/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_renewal: renews the DNSSEC signatures of steered names before they expire. Control
 * thread.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/conf/compiled.h"

/* Serves the new signatures of `config`, and may take them. An error is logged. */
typedef int (*steered_sigs_fn)(const struct gtm_config *config, struct sig_cache **sigs, void *arg);
/* Starts re-signing the steered names if that is due. */
void steered_sigs_renew(const struct daemon *daemon, struct thread_pool *pool,
			struct gtm_config *config, steered_sigs_fn done, void *arg);
