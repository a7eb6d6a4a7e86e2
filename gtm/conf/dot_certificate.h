/* SPDX-License-Identifier: Apache-2.0
 *
 * dot_certificate: loads the DNS over TLS certificate, and retries one that the start skipped.
 */
#pragma once

#include "core/event/loop.h"
#include "gtm/conf/compiled.h"

/* Sets config->tls, or adds to the configuration's errors. Errors: -ENOMEM. */
int dot_certificate_load(struct gtm_config *config);

struct dot_retry {
	struct loop *loop;
	struct loop_timer timer;
	struct gtm_config *const *running;
	struct tls_context *_Atomic repaired; /* a reference; NULL: none yet */
};

/* Control thread: before the workers start, and after they have ended. `retry` starts zeroed. */
void dot_certificate_retry_start(struct dot_retry *retry, struct loop *loop,
				 struct gtm_config *const *running);
void dot_certificate_retry_stop(struct dot_retry *retry);
