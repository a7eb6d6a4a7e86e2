/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster: starts and stops the cluster thread, and carries calls from other threads to it.
 */
#include "cluster/agent/cluster.h"

#include <time.h>

#include "cluster/agent/cluster_priv.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum { LEAVE_MS = 700 }; /* a few rounds of gossip */

/* ---- start ---- */

static int log_cannot_start(const char *what, const char *reason)
{
	LOG_ERROR("cluster.cannot_start", kv_str("what", what), kv_str("reason", reason));
	return err_new(-EINVAL);
}

static int open_identity(struct cluster *cluster)
{
	struct agent *agent = &cluster->agent;
	char reterr[IDENTITY_ERROR_MAX] = "";
	int r = keyring_load(agent->conf->keyring, &agent->keyring, reterr);

	if (r < 0) {
		(void)log_cannot_start(agent->conf->keyring, reterr);
		return err_pass(r);
	}
	r = identity_open(agent->conf->identity, &agent->keyring, time(NULL), &agent->identity,
			  reterr);
	if (r < 0) {
		(void)log_cannot_start(agent->conf->identity, reterr);
		return err_pass(r);
	}
	cluster->self = (struct handshake_self){ .keyring = &agent->keyring,
						 .identity = agent->identity,
						 .evictions = &agent->evictions };
	memcpy(cluster->ca_key, agent->keyring.cluster_public, CRYPTO_KEY_BYTES);
	if (!node_matches_certificate(agent->node, agent->role, &agent->identity->certificate,
				      reterr))
		return log_cannot_start(agent->conf->identity, reterr);
	return 0;
}

static int load_channels(struct cluster *cluster)
{
	int r = 0;

	MUST(!cluster_channels[CLUSTER_MAX_CHANNELS]);
	for (size_t i = 0; r == 0 && cluster_channels[i]; i++) {
		const struct cluster_channel *channel = cluster_channels[i];

		cluster->agent.channel_states[i] = calloc(1, channel->state_size);
		if (!cluster->agent.channel_states[i])
			return err_new(-ENOMEM);
		r = channel->load ? channel->load(&cluster->agent) : 0;
	}
	return err_pass(r);
}

static void cluster_free(struct cluster *cluster)
{
	struct view_subscriber *subscriber;

	loop_thread_stop(&cluster->thread);
	loop_thread_fini(&cluster->thread);
	while ((subscriber = SLIST_FIRST(&cluster->subscribers))) {
		SLIST_REMOVE_HEAD(&cluster->subscribers, entry);
		free(subscriber);
	}
	for (size_t i = 0; cluster_channels[i]; i++)
		free(cluster->agent.channel_states[i]);
	view_unref(cluster->agent.view);
	view_cache_free(cluster->view_cache);
	identity_close(cluster->agent.identity);
	cluster_metrics_fini(&cluster->agent.metrics);
	crypto_wipe(&cluster->agent.keyring, sizeof(cluster->agent.keyring));
	OBJ_FREE(cluster);
}

static void on_cluster_thread_end(void *arg)
{
	disk_call_set_limit(DISK_LIMIT_MS); /* the last saves are not retried */
	agent_stop(OBJ_CAST(struct cluster, arg, CLUSTER_KIND));
}

/* Other members suspect one that does not answer, so a slower save is left to the retry thread. */
static void limit_disk_waits(struct agent *agent, const void *args, struct span bytes)
{
	(void)agent;
	(void)args;
	(void)bytes;
	disk_call_set_limit(DISK_LIMIT_MS / 5);
}

static int start_cluster_thread(struct cluster *cluster, const struct cluster_start *start)
{
	int r = cluster_metrics_init(&cluster->agent.metrics);

	if (r == 0)
		r = loop_thread_init(&cluster->thread, "cluster", on_cluster_thread_end, cluster);
	if (r == 0)
		r = agent_start(cluster, start);
	if (r == 0 && start->ret_view)
		*start->ret_view = cluster->agent.view ? view_ref(cluster->agent.view) : NULL;
	if (r == 0)
		r = agent_post(cluster, limit_disk_waits, SPAN_NONE, SPAN_NONE);
	if (r == 0)
		r = loop_thread_start(&cluster->thread);
	return r < 0 ? err_pass(r) : 0;
}

int cluster_start(const struct cluster_start *start, struct cluster **ret_cluster)
{
	struct cluster *cluster = OBJ_NEW(struct cluster, CLUSTER_KIND);

	if (!cluster)
		return err_new(-ENOMEM);
	cluster->agent.kind = AGENT_KIND;
	cluster->agent.node = start->node;
	cluster->agent.conf = start->cluster;
	cluster->agent.role = start->role;
	SLIST_INIT(&cluster->subscribers);
	int r = open_identity(cluster);
	if (r == 0)
		r = load_channels(cluster);
	if (r == 0)
		r = open_gossip_sockets(cluster, start->socks);
	if (r == 0)
		r = start_cluster_thread(cluster, start);
	if (r < 0) {
		cluster_free(cluster);
		return err_pass(r);
	}
	LOG_INFO("cluster.started", kv_str("member", start->node->name),
		 kv_str("region", start->node->region), kv_addr("listen", &cluster->addr),
		 kv_uint("incarnation", cluster->agent.identity->incarnation));
	*ret_cluster = cluster;
	return 0;
}

const uint8_t *cluster_ca_public(const struct cluster *cluster)
{
	return cluster->ca_key;
}

const struct sign_key *cluster_member_key(const struct cluster *cluster)
{
	return cluster->agent.identity->key;
}

/* ---- stop ---- */

struct cluster_stop_request {
	struct mail mail;
	struct cluster *cluster;
	bool leave;
	struct loop_timer timer;
};

static void on_leave_timer(void *arg)
{
	loop_stop(OBJ_CAST(struct cluster, arg, CLUSTER_KIND)->thread.loop);
}

static void on_cluster_stop_mail(struct mail *mail, bool dropped)
{
	struct cluster_stop_request *request =
		CONTAINER_OF(mail, struct cluster_stop_request, mail);
	const struct swim_event event = { .kind = SWIM_LEAVE };
	struct cluster *cluster = request->cluster;

	if (dropped)
		return;
	if (!request->leave || groups_alone(cluster->agent.groups)) {
		loop_stop(cluster->thread.loop);
		return;
	}
	cluster->agent.leaving = true;
	agent_step(&cluster->agent, &event);
	loop_timer_init(&request->timer, cluster->thread.loop, on_leave_timer, cluster);
	loop_timer_set(&request->timer, mono_add_ms(loop_now(cluster->thread.loop), LEAVE_MS));
}

static void end_cluster_thread(struct cluster *cluster, bool leave)
{
	struct cluster_stop_request request = { .cluster = cluster, .leave = leave };

	if (!cluster)
		return;
	MUST(cluster->kind == CLUSTER_KIND);
	request.mail.fn = on_cluster_stop_mail;
	mailbox_post(&cluster->thread.mailbox, &request.mail);
	loop_thread_join(&cluster->thread);
	loop_timer_stop(&request.timer);
	cluster_free(cluster);
}

void cluster_stop(struct cluster *cluster)
{
	end_cluster_thread(cluster, true);
}

void cluster_hand_over(struct cluster *cluster)
{
	end_cluster_thread(cluster, false);
}

/* ---- for channels ---- */

struct agent *cluster_agent(struct cluster *cluster)
{
	return &OBJ_CAST(struct cluster, cluster, CLUSTER_KIND)->agent;
}

void *channel_state(const struct agent *agent, const struct cluster_channel *channel)
{
	size_t i = 0;

	for (; cluster_channels[i] != channel; i++)
		MUST(cluster_channels[i]); /* the channel has a row in the table */
	return agent->channel_states[i];
}

struct agent_call {
	struct mail mail;
	struct agent *agent;
	agent_call_fn fn;
	struct span bytes; /* in `data`, after the arguments */
	max_align_t data[];
};

static void on_agent_call(struct mail *mail, bool dropped)
{
	struct agent_call *call = CONTAINER_OF(mail, struct agent_call, mail);

	if (!dropped)
		call->fn(call->agent, call->data, call->bytes);
	free(call);
}

int agent_post(struct cluster *cluster, agent_call_fn fn, struct span args, struct span bytes)
{
	struct agent_call *call = malloc(sizeof(*call) + args.len + bytes.len);

	if (!call)
		return err_new(-ENOMEM);
	uint8_t *data = (uint8_t *)call->data;
	*call = (struct agent_call){ { .fn = on_agent_call },
				     cluster_agent(cluster),
				     fn,
				     span_of(data + args.len, bytes.len) };
	if (args.len > 0)
		memcpy(data, args.at, args.len);
	if (bytes.len > 0)
		memcpy(data + args.len, bytes.at, bytes.len);
	mailbox_post(&cluster->thread.mailbox, &call->mail);
	return 0;
}
