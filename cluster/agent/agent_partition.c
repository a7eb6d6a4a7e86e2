/* SPDX-License-Identifier: Apache-2.0
 *
 * agent_partition: simulates a network partition for a drill (cluster/model/partition.h). Messages
 * are dropped below the protocols, which therefore react as they would to a real partition.
 */
#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"

bool names_have(const char *names, struct span name)
{
	struct span rest = span_str(names), one;

	while (span_cut(&rest, ',', &one)) {
		if (span_eq(one, name))
			return true;
	}
	return false;
}

bool agent_is_partitioned_from(const struct cluster *cluster, const struct member_id *id)
{
	const struct certificate *certificate = id ? agent_certificate(&cluster->agent, id) : NULL;

	return !cluster->cut.regions[0] || !certificate ||
	       names_have(cluster->cut.regions, span_str(certificate->region));
}

static void on_partition_change(struct agent *agent, const void *args, struct span bytes)
{
	struct cluster *cluster = cluster_of(agent_enter(agent));

	(void)bytes;
	cluster->cut = *(const struct cluster_cut *)args;
	tcp_hang_up(cluster->tcp, cluster->cut.hangs_up);
}

int cluster_cut(struct cluster *cluster, const struct cluster_cut *cut)
{
	return err_pass(agent_post(cluster, on_partition_change, AGENT_ARGS(*cut), SPAN_NONE));
}
