/* SPDX-License-Identifier: Apache-2.0
 *
 * fresh_peers: while this GTM's view is stale, challenges the name servers of its steered zones
 * (gtm/answer/stale_view.h). Each proof gives one zone a short lease, during which
 * the workers answer its steered names with SERVFAIL. It has a thread of its own, because the
 * control thread may be what hangs. All functions are for the control thread.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct fresh_peers;

/* `view` is borrowed. Errors: -ENOMEM, -EMFILE, -EAGAIN. */
int fresh_peers_start(const struct stale_view *view, struct gtm_worker_config *data,
		      struct fresh_peers **ret_peers);
void fresh_peers_free(struct fresh_peers *peers); /* accepts NULL */
/* Takes a reference. Accepts NULL for `peers`. Errors: -ENOMEM. */
int fresh_peers_set_data(struct fresh_peers *peers, struct gtm_worker_config *data);

/* Which of the steered zones are left to a fresh GTM. */
enum yielded_zones { YIELDS_NONE, YIELDS_SOME, YIELDS_ALL };
enum yielded_zones fresh_peers_yielded(const struct fresh_peers *peers); /* accepts NULL */
