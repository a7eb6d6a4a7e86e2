/* SPDX-License-Identifier: Apache-2.0
 *
 * join_warnings: logs why a member cannot join or stay in the cluster: a duplicate identity,
 * rejected traffic, a refused handshake, or seeds that do not answer.
 */
#include "cluster/agent/cluster_priv.h"
#include "core/base/release.h"
#include "core/log/log.h"

enum {
	REFUSED_LOG_MS = 5000,
	REJECT_LOG_MS = 10000,
	REJECT_MANY = 100, /* routine rejections in that time that cause a log line */
	ALONE_FIRST_MS = 10000,
	ALONE_LOG_MS = 60000,
	INCOMPATIBLE_MS = 60000, /* how long a failed handshake stays in the view */
};

void log_identity_clash(struct cluster *cluster)
{
	LOG_ERROR("cluster.identity_clash", kv_str("identity", cluster->agent.conf->identity),
		  kv_str("do",
			 "stop one of the processes, and admit it with a new identity directory"));
}

/* Networks duplicate packets and members restart, so these are logged only in large numbers. */
static bool reject_is_routine(enum reject reason)
{
	return reason == REJECT_REPLAYED || reason == REJECT_NO_SESSION ||
	       reason == REJECT_UNSOLICITED || reason == REJECT_OWN_ID;
}

/* Allows one log line for each reason in each interval. */
static bool should_log_reject(struct cluster *cluster, enum reject reason)
{
	struct rejections *seen = &cluster->rejections[reason];
	mono_t now = loop_now(cluster->thread.loop);

	if (!mono_before(now, seen->until))
		*seen = (struct rejections){ .until = mono_add_ms(now, REJECT_LOG_MS) };
	return ++seen->n == (reject_is_routine(reason) ? REJECT_MANY : 1);
}

void log_old_member(const struct view_member *member)
{
	LOG_ERROR("cluster.member_too_old", kv_str("member", member->name),
		  kv_str("version", member->version), kv_str("do", RELEASE_UPGRADE_PATH));
}

static void note_incompatible_peer(struct cluster *cluster, const struct addr *peer)
{
	if (cluster->incompatible_peer.len == 0)
		agent_view_changed(&cluster->agent);
	cluster->incompatible_peer = *peer;
	cluster->incompatible_until = mono_add_ms(loop_now(cluster->thread.loop), INCOMPATIBLE_MS);
}

void expire_incompatible_peer(struct cluster *cluster)
{
	if (cluster->incompatible_peer.len == 0 ||
	    mono_before(loop_now(cluster->thread.loop), cluster->incompatible_until))
		return;
	cluster->incompatible_peer.len = 0;
	agent_view_changed(&cluster->agent);
}

void on_gossip_rejected(void *arg, const struct addr *from, enum reject reason)
{
	struct cluster *cluster = cluster_enter(arg);

	cluster_metrics_rejected(&cluster->agent.metrics, reason);
	if (reason == REJECT_OTHER_RELEASE)
		note_incompatible_peer(cluster, from);
	if (!should_log_reject(cluster, reason))
		return;
	if (reason == REJECT_OTHER_RELEASE)
		LOG_ERROR("cluster.incompatible", kv_addr("from", from),
			  kv_str("do", RELEASE_UPGRADE_PATH));
	else
		LOG_WARN("cluster.rejected", kv_addr("from", from),
			 kv_str("reason", reject_name(reason)));
}

static const char *refusal_text(enum envelope_hint reason)
{
	switch (reason) {
	case ENVELOPE_HINT_GROUP:
		return "it belongs to another cluster: copy that cluster's cluster.keys here, and "
		       "admit this member to it";
	case ENVELOPE_HINT_SECRET:
		return "the keyrings share no secret: if this member was evicted, stop it; "
		       "otherwise replace its keyring with cluster.keys from a working member's "
		       "identity directory (no restart is needed)";
	case ENVELOPE_HINT_VERSION:
		return "the members are more than one release apart: " RELEASE_UPGRADE_PATH;
	case ENVELOPE_HINT_CERTIFICATE:
		return "this member's certificate is invalid or evicted: check both clocks, then "
		       "admit the member again with meridianctl cluster admit, or join again with "
		       "a new token";
	}
	UNREACHABLE();
}

void on_handshake_refused(void *arg, const struct addr *by, enum envelope_hint reason)
{
	struct cluster *cluster = cluster_enter(arg);
	mono_t now = loop_now(cluster->thread.loop);

	if (reason == ENVELOPE_HINT_VERSION)
		note_incompatible_peer(cluster, by);
	if (mono_before(now, cluster->refused_log_at))
		return;
	cluster->refused_log_at = mono_add_ms(now, REFUSED_LOG_MS);
	LOG_ERROR("cluster.refused", kv_addr("by", by),
		  kv_str("keyring", cluster->agent.conf->keyring),
		  kv_str("do", refusal_text(reason)));
}

void warn_if_alone(struct cluster *cluster)
{
	mono_t now = loop_now(cluster->thread.loop);

	if (cluster->had_session || cluster->agent.conf->n_join == 0 ||
	    mono_diff_ms(now, cluster->started_at) < ALONE_FIRST_MS ||
	    mono_before(now, cluster->alone_log_at))
		return;
	cluster->alone_log_at = mono_add_ms(now, ALONE_LOG_MS);
	LOG_WARN("cluster.alone", kv_uint("seeds", cluster->agent.conf->n_join),
		 kv_str("first", cluster->agent.conf->join[0]),
		 kv_str("do", "check cluster.join, the firewall (UDP and TCP) and the keyring"));
}
