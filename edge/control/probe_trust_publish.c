/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_trust_publish: tells the workers how to recognize the cluster's probes. A local member sees
 * no other region, so it gets the addresses of older vantage points from a reporter.
 */
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"
#include "edge/exchange/route/probe_detect.h"

static bool probes_without_proof(const struct view *view, const struct view_member *member)
{
	return (member_is_live(member->state) || view->is_isolated) &&
	       member->gossip_role != GOSSIP_LOCAL && member_is_older(member, "0.4.");
}

/* In RECORD_OLD_PROBERS, an address has 16 bytes; IPv4 is mapped. */
static void add_old_prober(struct buf *list, const struct addr *addr)
{
	uint8_t bytes[sizeof(struct in6_addr)] = { [10] = 0xff, [11] = 0xff };
	struct span ip = addr_ip(addr);

	if (!ip.len)
		return;
	memcpy(bytes + sizeof(bytes) - ip.len, ip.at, ip.len);
	buf_add(list, span_of(bytes, sizeof(bytes)));
}

static struct span list_old_probers(const struct view *view, struct buf *list)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (view->is_regional && member->gossip_role == GOSSIP_REPORTER &&
		    member_is_live(member->state) && member->records[RECORD_OLD_PROBERS].len)
			return member->records[RECORD_OLD_PROBERS];
		if (!probes_without_proof(view, member))
			continue;
		add_old_prober(list, &member->gossip_addr);
		for (size_t k = 0; k < member->n_addresses; k++)
			add_old_prober(list, &member->addresses[k]);
	}
	return buf_span(list);
}

static void probe_trust_free(struct snapshot *snapshot)
{
	free(CONTAINER_OF(snapshot, struct probe_trust, snapshot));
}

static bool send_probe_trust(const struct daemon *daemon, struct span list)
{
	const size_t ip_bytes = sizeof(struct in6_addr), n = list.len / ip_bytes;
	struct probe_trust *trust = calloc(1, sizeof(*trust) + n * sizeof(struct prefix));
	int r = 0;

	if (!trust)
		return false;
	snapshot_init(&trust->snapshot, probe_trust_free);
	memcpy(trust->secrets, daemon->view->secrets, sizeof(trust->secrets));
	trust->n_secrets = daemon->view->n_secrets;
	trust->n_old_probers = n;
	for (size_t i = 0; i < n; i++) {
		const struct addr addr = addr_from_ip(span_of(list.at + i * ip_bytes, ip_bytes), 0);

		trust->old_probers[i] = prefix_of(&addr, 128);
	}
	for (size_t i = 0; r == 0 && i < daemon->n_workers; i++)
		r = edge_worker_set_probe_trust(daemon->workers[i], &trust->snapshot);
	snapshot_unref(&trust->snapshot);
	return r == 0;
}

/* After an error, the next view tries again. */
void edge_probe_trust_update(struct edge_control *control)
{
	const struct view *view = control->daemon.view;
	CLEANUP(buf_fini) struct buf buf;

	buf_init(&buf, GOSSIP_RECORD_MAX_BYTES);
	if (!view)
		return;
	const struct view_member *self = view_member_by_id(view, &view->self);
	const struct span list = list_old_probers(view, &buf);
	const struct span secrets =
		span_of(view->secrets, view->n_secrets * sizeof(*view->secrets));
	uint64_t hash = hash_fixed(list, hash_fixed(secrets, 0));

	if (hash != control->probe_trust_sent && send_probe_trust(&control->daemon, list))
		control->probe_trust_sent = hash;
	gossip_if_changed(control->daemon.cluster, RECORD_OLD_PROBERS,
			  self && self->gossip_role == GOSSIP_REPORTER ? list : SPAN_NONE,
			  &control->old_probers_sent);
}
