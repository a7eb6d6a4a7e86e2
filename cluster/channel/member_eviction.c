/* SPDX-License-Identifier: Apache-2.0
 *
 * member_eviction: merges the eviction lists of operators and other members, saves and
 * publishes them, and disconnects the evicted members. It runs in the hooks of keyring_channel.c,
 * so that an evicted member's keyring is not adopted.
 */
#include "cluster/agent/channel.h"
#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/log/log.h"

_Static_assert((int)EVICTIONS_GOSSIP_BYTES <= (int)SWIM_MAX_FACT_BYTES, "the lists are one fact");

static void log_evictions_full(void)
{
	LOG_ERROR("cluster.evictions_full",
		  kv_str("msg", "eviction lists from copies of the CA directory are too large to "
				"merge or gossip together; repeat each recent meridianctl cluster "
				"evict from one copy"));
}

/* Release 0.4.0 looks for the confirmation of long lists under a key of their own. */
static uint32_t evictions_fact_key(const struct agent *agent)
{
	return agent->evictions.len > EVICTIONS_SHORT_BYTES ? FACT_LONG_EVICTIONS : FACT_EVICTIONS;
}

void publish_evictions(struct agent *agent)
{
	if (agent->evictions.len > EVICTIONS_GOSSIP_BYTES)
		log_evictions_full();
	else if (agent->evictions.len > 0)
		agent_publish(agent, evictions_fact_key(agent), evictions_bytes(&agent->evictions));
}

void fill_eviction_confirmations(const struct agent *agent, struct view *view)
{
	CLEANUP(buf_fini) struct buf ids;

	buf_init(&ids, SIZE_MAX);
	for (enum group_level level = 0; agent->evictions.len > 0 && level < N_LEVELS; level++) {
		const struct swim *swim = groups_swim(agent->groups, level);
		size_t n = 0;
		const struct member *const *all = swim ? swim_members(swim, &n) : NULL;

		for (size_t i = 0; i < n; i++) {
			if (span_eq(facts_bytes(&all[i]->facts, evictions_fact_key(agent)),
				    evictions_bytes(&agent->evictions)))
				buf_add(&ids, span_of(all[i]->id.bytes, MEMBER_ID_BYTES));
		}
	}
	view->evictions_confirmed = view_bytes(view, buf_span(&ids));
}

static void disconnect_evicted(struct agent *agent, const struct member_id *id)
{
	const struct certificate *certificate = agent_certificate(agent, id);

	agent_disconnect(agent, id);
	if (certificate_depends_on(&agent->identity->certificate, id)) {
		LOG_ERROR("cluster.evicted_ourselves", kv_str("identity", agent->conf->identity),
			  kv_str("do", agent->identity->certificate.has_issuer
					       ? "run meridianctl join with a new token and "
						 "identity directory"
					       : "run meridianctl cluster admit with a new "
						 "identity directory"));
		return;
	}
	char id_text[2 * MEMBER_ID_BYTES + 1];

	hex_write(span_of(id->bytes, MEMBER_ID_BYTES), id_text);
	LOG_WARN("cluster.evicted", kv_str("member", certificate ? certificate->name : "unknown"),
		 kv_str("id", id_text));
}

/* Returns the result of evictions_merge(). The caller then publishes the lists. */
static int adopt_evictions(struct agent *agent, struct span bytes)
{
	const struct evictions before = agent->evictions, *now = &agent->evictions;
	int outcome = evictions_merge(&agent->evictions, agent->identity->ca, bytes);

	if (outcome == EVICTIONS_FULL)
		log_evictions_full();
	if (outcome != EVICTIONS_CHANGED)
		return outcome;
	save_identity_file(agent, IDENTITY_EVICTIONS_FILE, evictions_bytes(now));
	for (size_t i = 0; i < now->n; i++) {
		if (!evictions_has(&before, &now->ids[i]))
			disconnect_evicted(agent, &now->ids[i]);
	}
	for (size_t i = 0; i < now->n_retired; i++) {
		if (!evictions_has_retired(&before, &now->retired[i].id))
			agent_disconnect(agent, &now->retired[i].id);
	}
	if (now->n_lists > 1)
		LOG_INFO("cluster.evictions_merged", kv_uint("lists", now->n_lists),
			 kv_uint("evicted", now->n));
	return outcome;
}

/* A dead member keeps its differing fact, so each one is verified only once. */
static bool adopt_eviction_fact(struct agent *agent, struct span fact)
{
	if (fact.len == 0)
		return false;
	uint64_t hash = hash_fixed(fact, agent->evictions.number);
	uint64_t *merged = &agent->merged_evictions[hash % ARRAY_LEN(agent->merged_evictions)];
	int outcome = *merged == hash ? EVICTIONS_KNOWN : adopt_evictions(agent, fact);

	if (outcome >= 0)
		*merged = hash;
	return outcome == EVICTIONS_CHANGED;
}

void check_peer_evictions(struct agent *agent, const struct member *member)
{
	if (adopt_eviction_fact(agent, differing_fact(agent, member, FACT_LONG_EVICTIONS)) ||
	    adopt_eviction_fact(agent, differing_fact(agent, member, FACT_EVICTIONS))) {
		publish_evictions(agent);
		agent_evictions_changed(agent);
	}
}

int load_evictions(struct agent *agent)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(agent->conf->identity, IDENTITY_EVICTIONS_FILE, path);

	if (r == 0)
		r = evictions_load(&agent->evictions, agent->keyring.cluster_public,
				   agent->conf->identity);
	/* Another cluster's list is ignored; the other members will supply the right one. */
	if (r == -EINVAL)
		LOG_WARN("cluster.evictions_unusable", kv_str("file", path));
	if (r == 0 || r == -EINVAL)
		return 0;
	LOG_ERROR("cluster.evictions_unusable", kv_str("file", path), kv_err(r),
		  kv_str("msg", "cannot read the eviction list in cluster.identity"));
	return err_pass(r);
}

/* Most of this member's gossip may go to evicted members, so the others get the lists directly. */
static void push_evictions(struct agent *agent, const struct swim *swim)
{
	const struct fact *fact = facts_find(&swim_me(swim)->facts, evictions_fact_key(agent));
	size_t n;
	const struct member *const *all = swim_members(swim, &n);

	if (!fact)
		return;
	const struct swim_message message = { .kind = SWIM_GOSSIP,
					      .facts = &fact->record,
					      .n_facts = 1 };
	for (size_t i = 0; i < n; i++) {
		if (!all[i]->is_self && member_is_live(all[i]->state) &&
		    !agent_is_evicted(agent, &all[i]->id))
			agent_send(agent, &all[i]->id, &all[i]->alive.addr, SWIM_TCP,
				   swim_encode(&agent->out, &message, agent->send_buf,
					       SWIM_MAX_STREAM_BYTES));
	}
}

static void on_eviction_list(struct agent *agent, const void *args, struct span bytes)
{
	(void)args;
	if (adopt_evictions(agent, bytes) != EVICTIONS_CHANGED)
		return;
	publish_evictions(agent);
	agent_evictions_changed(agent);
	if (groups_swim(agent->groups, LEVEL_WAN))
		push_evictions(agent, groups_swim(agent->groups, LEVEL_WAN));
}

int cluster_evict(struct cluster *cluster, const struct view *view, struct span list)
{
	const struct verify_key *ca = cluster_agent(cluster)->identity->ca;
	struct evictions evictions;

	if (!evictions_read(ca, list, 0, &evictions))
		return err_new(-EINVAL);
	if (evictions_merge(&evictions, ca, view->signed_evictions) == EVICTIONS_FULL)
		return err_new(-ESTALE);
	return err_pass(agent_post(cluster, on_eviction_list, SPAN_NONE, list));
}
