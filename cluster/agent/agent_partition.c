/* SPDX-License-Identifier: Apache-2.0
 *
 * agent_partition: see partition.h. The cores know nothing of it: they go through what a real one
 * does to them.
 */
#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"
#include "core/base/obj.h"

bool names_have(const char *names, struct span name)
{
	struct span rest = span_str(names), one;

	while (span_cut(&rest, ',', &one)) {
		if (span_eq(one, name))
			return true;
	}
	return false;
}

bool drive_is_beyond_cut(const struct cluster *cluster, const struct member_id *id)
{
	const struct certificate *certificate = id ? drive_certificate(cluster, id) : NULL;

	return !cluster->cut.regions[0] || !certificate ||
	       names_have(cluster->cut.regions, span_str(certificate->region));
}

struct cutting {
	struct mail mail;
	struct cluster *cluster;
	struct cluster_cut cut;
};

static void on_cut_mail(struct mail *mail, bool dropped)
{
	struct cutting *cutting = CONTAINER_OF(mail, struct cutting, mail);

	if (!dropped) {
		struct cluster *cluster = drive_enter(cutting->cluster);

		cluster->cut = cutting->cut;
		tcp_hang_up(cluster->tcp, cluster->cut.hangs_up);
	}
	free(cutting);
}

int cluster_cut(struct cluster *cluster, const struct cluster_cut *cut)
{
	struct cutting *cutting = malloc(sizeof(*cutting));

	if (!cutting)
		return err_new(-ENOMEM);
	*cutting = (struct cutting){ .mail.fn = on_cut_mail, .cluster = cluster, .cut = *cut };
	mailbox_post(&cluster->thread.mailbox, &cutting->mail);
	return 0;
}
