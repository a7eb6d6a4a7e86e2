/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache: the file is a row of the messages by which members tell each other of others, each
 * behind its length. They are read by a second core, which knows nothing else and never runs; views
 * take from it whom the first one does not know. A ward remembers his region, all others the WAN
 * group.
 */
#include "cluster/channel/member_cache.h"

#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/event/thread_pool.h"
#include "core/log/log.h"
#include "core/state/format_version.h"

enum {
	SAVE_MS = 30000,
	SOON_MS = 2000, /* between two savings of news, and for each member: */
	SOON_MEMBER_MS = 10,
	TELL_MS = 10000,        /* the living need so long, at most, to tell us of all others */
	REPORT_WAIT_MS = 10000, /* the longest delay of a save for a restarted edge's report */
	MAX_FILE_BYTES = 64 * 1024 * 1024,
	FILE_MODE = 0600,
	LENGTH_BYTES = 4,
	FACTS_A_MESSAGE = SWIM_MAX_STREAM_BYTES / SWIM_MAX_FACT_BYTES - 1,
};

struct saving {
	struct errand errand;
	struct cluster *cluster;
	char path[SMALL_FILE_PATH_MAX];
	struct buf bytes;
};

/* --- saving --------------------------------------------------------------------------------- */

static void add_message(struct cluster *cluster, const struct swim_message *message,
			struct buf *out)
{
	size_t len = wire_encode(&cluster->out, message, cluster->bytes, SWIM_MAX_STREAM_BYTES);
	uint32_t prefix = (uint32_t)len;

	if (len == 0)
		return;
	buf_add(out, span_of((const uint8_t *)&prefix, LENGTH_BYTES));
	buf_add(out, span_of(cluster->bytes, len));
}

static void add_member(struct cluster *cluster, const struct member *member, struct buf *out)
{
	struct swim_fact facts[FACTS_A_MESSAGE];
	size_t next = 0;

	do {
		struct swim_message message = { .kind = SWIM_SYNC_DATA,
						.claims = &member->alive,
						.n_claims = 1,
						.facts = facts };

		while (next < member->facts.n && message.n_facts < ARRAY_LEN(facts))
			facts[message.n_facts++] = member->facts.all[next++]->said;
		add_message(cluster, &message, out);
	} while (next < member->facts.n);
}

static struct saving *saving_new(struct cluster *cluster)
{
	struct saving *saving = calloc(1, sizeof(*saving));
	enum level level = groups_post(cluster->groups) == POST_WARD ? LEVEL_REGION : LEVEL_WAN;
	size_t n;
	const struct member *const *all = swim_members(groups_swim(cluster->groups, level), &n);

	if (!saving)
		return NULL;
	buf_init(&saving->bytes, MAX_FILE_BYTES);
	for (size_t i = 0; i < n; i++)
		if (!all[i]->is_self && member_is_live(all[i]->state))
			add_member(cluster, all[i], &saving->bytes);
	if (saving->bytes.failed ||
	    small_file_path(cluster->conf->identity, "remembered", saving->path) < 0) {
		buf_fini(&saving->bytes);
		free(saving);
		return NULL;
	}
	return saving;
}

static void saving_free(struct saving *saving)
{
	buf_fini(&saving->bytes);
	free(saving);
}

static void write_file(struct errand *errand)
{
	struct saving *saving = CONTAINER_OF(errand, struct saving, errand);

	int r = format_write_soon(&format_plain, saving->path, buf_span(&saving->bytes), FILE_MODE);
	if (r < 0)
		LOG_WARN("cluster.unsaved", kv_str("file", saving->path), kv_err(r),
			 kv_str("do", "check the disk and the directory's permissions"));
}

static void on_written(struct mail *mail, bool dropped)
{
	struct saving *saving = CONTAINER_OF(mail, struct saving, errand.mail);

	if (!dropped)
		saving->cluster->is_saving = false;
	saving_free(saving);
}

static bool knows_an_edge(const struct view *view)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		if ((view->members[i].roles & ROLE_EDGE) && member_is_live(view->members[i].state))
			return true;
	}
	return false;
}

/* After an upgrade or restart, an edge's services are missing from its facts until it reports them
 * again. The view keeps the previous ones, but a file saved now would have none. */
static bool is_report_missing(const struct cluster *cluster)
{
	for (size_t i = 0; cluster->view && i < cluster->view->n_members; i++) {
		const struct view_member *edge = &cluster->view->members[i];

		if (edge->is_told && edge->services_incomplete && edge->n_services &&
		    member_is_live(edge->state))
			return true;
		if (!edge->n_services || edge->is_told)
			continue;
		const struct member *member = groups_member(cluster->groups, &edge->id);
		if (member && !member->is_self && member_is_live(member->state) &&
		    !groups_edge_has_reported(member))
			return true;
	}
	return false;
}

/* Must be called every second: it records when the wait begins. */
static bool waits_for_report(struct cluster *cluster)
{
	mono_t now = loop_now(cluster->thread.loop);

	if (is_report_missing(cluster))
		return mono_diff_ms(now, cluster->all_reported_at) < REPORT_WAIT_MS;
	cluster->all_reported_at = now;
	return false;
}

/* Who is cut off, or has been told nothing yet, knows less than the file. */
static bool knows_more(const struct cluster *cluster)
{
	return !cluster->past && !groups_alone(cluster->groups) && knows_an_edge(cluster->view) &&
	       !cluster->view->is_deaf;
}

/* Of what a successor would send clients to the wrong place without. */
static uint64_t news_stamp(const struct view *view)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!member_is_live(member->state))
			continue;
		stamp = hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES),
				   stamp + member->draining);
		stamp = hash_fixed(member->notes[NOTE_RESCUE], stamp);
		for (size_t k = 0; k < member->n_services; k++)
			stamp = hash_fixed(span_str(member->services[k].name),
					   stamp + member->services[k].health);
	}
	return stamp;
}

static void save(struct cluster *cluster)
{
	struct saving *saving = saving_new(cluster);

	if (!saving)
		return;
	saving->errand.run = write_file;
	saving->errand.mail.fn = on_written;
	saving->cluster = cluster;
	cluster->is_saving = errands_send(cluster->errands, &saving->errand) == 0;
	if (!cluster->is_saving)
		saving_free(saving);
}

/* --- reading -------------------------------------------------------------------------------- */

/* The folder holds our private key: who can write there needs no false signature. */
static bool trust(void *arg, void *key, struct span bytes,
		  const uint8_t signature[SWIM_SIGNATURE_BYTES])
{
	(void)arg;
	(void)key;
	(void)bytes;
	(void)signature;
	return true;
}

static void recall(struct cluster *cluster, struct span bytes)
{
	struct swim_message message;
	struct swim_actions actions;

	if (wire_decode(&cluster->out, bytes, &message) != WIRE_OK ||
	    message.kind != SWIM_SYNC_DATA || message.n_claims != 1)
		return;
	const struct swim_event event = { .kind = SWIM_RECEIVED,
					  .from = message.claims[0].subject,
					  .addr = message.claims[0].addr,
					  .via = SWIM_TCP,
					  .message = &message };
	swim_step(cluster->past, loop_now(cluster->thread.loop), &event, &actions);
}

static void recall_all(struct cluster *cluster, struct span file)
{
	while (file.len > LENGTH_BYTES) {
		uint32_t len;

		memcpy(&len, file.at, LENGTH_BYTES);
		file = span_from(file, LENGTH_BYTES);
		if (len > file.len)
			return;
		recall(cluster, span_of(file.at, len));
		file = span_from(file, len);
	}
}

void remembered_load(struct cluster *cluster)
{
	const struct swim_self self = drive_self(cluster);
	char path[SMALL_FILE_PATH_MAX];
	struct buf file;

	cluster->past_env = cluster->proof.env;
	cluster->past_env.verify = trust;
	buf_init(&file, MAX_FILE_BYTES);
	if (small_file_path(cluster->conf->identity, "remembered", path) == 0 &&
	    format_read(&format_plain, path, &file) == 0 &&
	    swim_new(&cluster->groups_conf.numbers[LEVEL_WAN], &cluster->past_env, &self, 1,
		     &cluster->past) == 0)
		recall_all(cluster, buf_span(&file));
	buf_fini(&file);
	if (cluster->past && swim_n_live(cluster->past) > 1)
		LOG_INFO("cluster.remembered", kv_uint("members", swim_n_live(cluster->past) - 1));
}

/* --- time ----------------------------------------------------------------------------------- */

static void forget(struct cluster *cluster)
{
	swim_free(cluster->past);
	cluster->past = NULL;
	drive_view_changed(cluster);
}

/* Those of `join` may be the ones that are gone. */
static void call_one(struct cluster *cluster)
{
	size_t n;
	const struct member *const *all = swim_members(cluster->past, &n);

	drive_step(cluster,
		   &(struct swim_event){ .kind = SWIM_CALL,
					 .addr = all[cluster->n_recalls++ % n]->alive.addr });
}

void remembered_second(struct cluster *cluster)
{
	mono_t now = loop_now(cluster->thread.loop);

	if (cluster->past && groups_alone(cluster->groups)) {
		cluster->past_until = mono_add_ms(now, TELL_MS);
		call_one(cluster);
	} else if (cluster->past && !mono_before(now, cluster->past_until)) {
		forget(cluster);
	}
	if (waits_for_report(cluster))
		return;
	int64_t age_ms = mono_diff_ms(now, cluster->saved_at);
	if (cluster->is_saving || !knows_more(cluster) ||
	    age_ms < SOON_MS + SOON_MEMBER_MS * (int64_t)cluster->view->n_members)
		return;
	uint64_t stamp = news_stamp(cluster->view);
	if (stamp == cluster->saved_stamp && age_ms < SAVE_MS)
		return;
	cluster->saved_stamp = stamp;
	cluster->saved_at = now;
	save(cluster);
}

void remembered_end(struct cluster *cluster)
{
	bool may_save = cluster->groups && knows_more(cluster) && !waits_for_report(cluster);
	struct saving *saving = may_save ? saving_new(cluster) : NULL;

	errands_free(cluster->errands);
	if (saving) {
		write_file(&saving->errand);
		saving_free(saving);
	}
	swim_free(cluster->past);
	cluster->past = NULL;
}
