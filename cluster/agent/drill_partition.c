/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_partition: simulates a network partition for a drill (cluster/model/partition.h). Messages
 * are dropped below the protocols, which therefore react as they would to a real partition.
 */
#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"

bool name_list_contains(const char *names, struct span name)
{
	return span_list_has(span_str(names), name);
}

bool agent_is_partitioned_from(const struct cluster *cluster, const struct member_id *id)
{
	const struct certificate *certificate = id ? agent_certificate(&cluster->agent, id) : NULL;

	return !cluster->partition.regions[0] || !certificate ||
	       name_list_contains(cluster->partition.regions, span_str(certificate->region));
}

static void on_partition_change(struct agent *agent, const void *args, struct span bytes)
{
	struct cluster *cluster = cluster_of(agent_enter(agent));

	(void)bytes;
	cluster->partition = *(const struct cluster_partition *)args;
	tcp_set_offline(cluster->tcp, cluster->partition.closes_tcp);
}

int cluster_set_partition(struct cluster *cluster, const struct cluster_partition *partition)
{
	return err_pass(
		agent_post(cluster, on_partition_change, AGENT_ARGS(*partition), SPAN_NONE));
}
