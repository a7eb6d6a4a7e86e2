/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_trust_publish: tells the workers how to recognize the cluster's probes.
 */
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"
#include "edge/exchange/route/probe_detect.h"

static void probe_trust_free(struct snapshot *snapshot)
{
	free(CONTAINER_OF(snapshot, struct probe_trust, snapshot));
}

static bool send_probe_trust(const struct daemon *daemon)
{
	struct probe_trust *trust = calloc(1, sizeof(*trust));
	int r = 0;

	if (!trust)
		return false;
	snapshot_init(&trust->snapshot, probe_trust_free);
	memcpy(trust->secrets, daemon->view->secrets, sizeof(trust->secrets));
	trust->n_secrets = daemon->view->n_secrets;
	for (size_t i = 0; r == 0 && i < daemon->n_workers; i++)
		r = edge_worker_set_probe_trust(daemon->workers[i], &trust->snapshot);
	snapshot_unref(&trust->snapshot);
	return r == 0;
}

/* After an error, the next view tries again. */
void edge_probe_trust_update(struct edge_control *control)
{
	const struct view *view = control->daemon.view;

	if (!view)
		return;
	uint64_t hash =
		hash_fixed(span_of(view->secrets, view->n_secrets * sizeof(*view->secrets)), 0);

	if (hash != control->probe_trust_sent && send_probe_trust(&control->daemon))
		control->probe_trust_sent = hash;
}
