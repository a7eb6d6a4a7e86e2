/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache_file: saves the live members in the file `remembered` of the identity directory, so
 * that a restarted GTM can answer at once. Views mark them as cached until gossip confirms them or
 * has had the time to. A member that reaches no other member keeps its cache, also on disk.
 *
 * The file is a sequence of length-prefixed gossip messages, about one member each; a member's
 * messages are adjacent. They are loaded into a second SWIM instance that never runs. An edge that
 * gossips only in its region saves that group, and other members save the WAN group.
 */
#include "cluster/channel/member_cache_file.h"

#include <fcntl.h>
#include <poll.h>
#include <time.h>
#include <unistd.h>

#include "cluster/agent/channel.h"
#include "cluster/codec/fact_codec.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

enum {
	SAVE_MS = 30000,
	MIN_SAVE_MS = 2000, /* the least time between two saves, plus for each member: */
	MIN_SAVE_MEMBER_MS = 10,
	CONFIRM_MS = 10000,     /* the longest that gossip needs to report all members */
	REPORT_WAIT_MS = 10000, /* the longest delay of a save for a restarted edge's report */
	SUBMIT_WAIT_MS = 1000,
	STAMP_POLL_MS = 50,
	MAX_FILE_BYTES = 64 * 1024 * 1024,
	MAX_MEMBERS = 16384, /* that --check reads */
	FACTS_PER_MESSAGE = SWIM_MAX_STREAM_BYTES / SWIM_MAX_FACT_BYTES - 1,
};

extern const struct cluster_channel member_cache;
struct member_cache {
	struct swim *cached; /* the file's members; NULL: there was no file, or it has expired */
	struct swim_env cached_env;
	size_t n_join_attempts;
	mono_t cached_until, saved_at;
	mono_t all_reported_at; /* the last time that no edge's report was missing */
	uint64_t saved_hash;
};

struct member_cache_save {
	struct state_write write;
	struct buf bytes;
};

static int member_cache_path(const struct cluster_conf *conf, char *ret_path)
{
	return small_file_path(conf->identity, "remembered", ret_path);
}

/* ---- saving ---- */

static void member_cache_add_message(struct agent *agent, const struct swim_message *message,
				     struct buf *out)
{
	size_t len = swim_encode(&agent->out, message, agent->send_buf, SWIM_MAX_STREAM_BYTES);
	uint32_t prefix = (uint32_t)len;

	if (len == 0)
		return;
	buf_add(out, span_of(&prefix, sizeof(prefix)));
	buf_add(out, span_of(agent->send_buf, len));
}

static void member_cache_add_member(struct agent *agent, const struct member *member,
				    struct buf *out)
{
	struct swim_fact facts[FACTS_PER_MESSAGE];
	size_t next = 0;

	do {
		struct swim_message message = { .kind = SWIM_SYNC_DATA,
						.claims = &member->alive,
						.n_claims = 1,
						.facts = facts };

		while (next < member->facts.n && message.n_facts < ARRAY_LEN(facts))
			facts[message.n_facts++] = member->facts.all[next++]->record;
		member_cache_add_message(agent, &message, out);
	} while (next < member->facts.n);
}

static void member_cache_write(struct state_write *write)
{
	const struct member_cache_save *save = CONTAINER_OF(write, struct member_cache_save, write);
	int r = state_file_save(&state_plain_cache, write->path, buf_span(&save->bytes));

	if (r < 0)
		LOG_WARN("cluster.unsaved", kv_str("file", write->path), kv_err(r),
			 kv_str("do", "check the disk and the directory's permissions"));
}

static void member_cache_save_free(struct state_write *write)
{
	struct member_cache_save *save = CONTAINER_OF(write, struct member_cache_save, write);

	buf_fini(&save->bytes);
	free(save);
}

static void member_cache_save(struct agent *agent)
{
	struct member_cache_save *save = calloc(1, sizeof(*save));
	enum group_level level =
		groups_role(agent->groups) == GOSSIP_LOCAL ? LEVEL_REGION : LEVEL_WAN;
	size_t n;
	const struct member *const *all = swim_members(groups_swim(agent->groups, level), &n);

	if (!save)
		return;
	save->write.run = member_cache_write;
	save->write.free = member_cache_save_free;
	buf_init(&save->bytes, MAX_FILE_BYTES);
	for (size_t i = 0; i < n; i++)
		if (!all[i]->is_self && member_is_live(all[i]->state))
			member_cache_add_member(agent, all[i], &save->bytes);
	if (save->bytes.failed || member_cache_path(agent->conf, save->write.path) < 0)
		member_cache_save_free(&save->write);
	else
		state_file_submit(&save->write);
}

static void member_cache_touch(struct state_write *write)
{
	(void)disk_touch(write->path);
}

static void member_cache_touch_free(struct state_write *write)
{
	free(write);
}

/* Tells the new process of a binary upgrade that no better file will come. */
static void member_cache_confirm(struct agent *agent)
{
	struct state_write *write = calloc(1, sizeof(*write));

	if (!write)
		return;
	write->run = member_cache_touch;
	write->free = member_cache_touch_free;
	/* It must not replace a queued save. */
	if (member_cache_path(agent->conf, write->path) < 0 ||
	    state_file_status(write->path) == STATE_FILE_PENDING)
		free(write);
	else
		state_file_submit(write);
}

static bool view_has_live_edge(const struct view *view)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		if ((view->members[i].roles & ROLE_EDGE) && member_is_live(view->members[i].state))
			return true;
	}
	return false;
}

/* After an upgrade or restart, an edge's services are missing from its facts until it reports them
 * again. The view keeps the previous ones, but a file saved now would have none. */
static bool is_report_missing(const struct agent *agent)
{
	for (size_t i = 0; agent->view && i < agent->view->n_members; i++) {
		const struct view_member *edge = &agent->view->members[i];

		if (edge->is_indirect && edge->services_incomplete && edge->n_services &&
		    member_is_live(edge->state))
			return true;
		if (!edge->n_services || edge->is_indirect)
			continue;
		const struct member *member = groups_member(agent->groups, &edge->id);
		if (member && !member->is_self && member_is_live(member->state) &&
		    !groups_edge_has_reported(member))
			return true;
	}
	return false;
}

/* Must be called every second: it records when the wait begins. */
static bool waits_for_report(struct agent *agent, struct member_cache *channel)
{
	mono_t now = loop_now(agent->loop);

	if (is_report_missing(agent))
		return mono_diff_ms(now, channel->all_reported_at) < REPORT_WAIT_MS;
	channel->all_reported_at = now;
	return false;
}

/* True once gossip has reported all that the file has, or has had the time to. */
static bool view_is_confirmed(const struct agent *agent)
{
	if (!agent->cached_members)
		return true;
	for (size_t i = 0; i < agent->view->n_members; i++) {
		if (agent->view->members[i].is_cached)
			return false;
	}
	return !agent->view->is_joining && !agent->view->is_incomplete;
}

static bool hears_edges(const struct agent *agent)
{
	return !groups_alone(agent->groups) && view_has_live_edge(agent->view) &&
	       !agent->view->is_isolated;
}

/* A member that is isolated, or has received nothing yet, knows less than the file. */
static bool view_supersedes_cache(const struct agent *agent)
{
	return hears_edges(agent) && view_is_confirmed(agent);
}

static int64_t min_save_interval_ms(size_t n_members)
{
	return MIN_SAVE_MS + MIN_SAVE_MEMBER_MS * (int64_t)n_members;
}

static uint64_t hash_service_health(const struct view_member *member)
{
	uint64_t hash = 0;

	for (size_t i = 0; i < member->n_services; i++)
		hash = hash_fixed(span_str(member->services[i].name),
				  hash + member->services[i].health);
	return hash;
}

/* Hashes the state without which the next process would steer clients wrongly. */
static uint64_t hash_steering_state(const struct view *view)
{
	uint64_t hash = 0, last_services = 0, health = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (!member_is_live(member->state))
			continue;
		if (!member->services_hash || member->services_hash != last_services)
			health = hash_service_health(member);
		last_services = member->services_hash;
		hash = hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES),
				  hash + health + member->draining);
		if (!member->is_indirect)
			hash = hash_fixed(member->records[RECORD_RESCUE_TARGETS], hash);
	}
	return hash;
}

/* ---- loading ---- */

/* Signatures are not verified: write access to the directory also exposes the private key. */
static bool accept_any_signature(void *arg, void *key, struct span bytes,
				 const uint8_t signature[SWIM_SIGNATURE_BYTES])
{
	(void)arg;
	(void)key;
	(void)bytes;
	(void)signature;
	return true;
}

static bool next_cached_message(struct span *file, struct span *ret_message)
{
	uint32_t len;

	if (file->len < sizeof(len))
		return false;
	memcpy(&len, file->at, sizeof(len));
	if (len > file->len - sizeof(len))
		return false;
	*ret_message = span_of(file->at + sizeof(len), len);
	*file = span_from(*file, sizeof(len) + len);
	return true;
}

static void load_cached_message(struct agent *agent, struct swim *cached, struct span bytes)
{
	struct swim_message message;
	struct swim_actions actions;

	if (swim_decode(&agent->out, bytes, &message) != CODEC_OK ||
	    message.kind != SWIM_SYNC_DATA || message.n_claims != 1)
		return;
	const struct swim_event event = { .kind = SWIM_RECEIVED,
					  .from = message.claims[0].subject,
					  .addr = message.claims[0].addr,
					  .via = SWIM_TCP,
					  .message = &message };
	swim_step(cached, loop_now(agent->loop), &event, &actions);
}

/* A missing or unusable file is not an error. */
static int member_cache_start(struct agent *agent, const struct cluster_start *start)
{
	struct member_cache *channel = CHANNEL_STATE(agent, member_cache);
	char path[SMALL_FILE_PATH_MAX];
	struct buf file;

	(void)start;
	channel->cached_env = *agent->signer;
	channel->cached_env.verify = accept_any_signature;
	buf_init(&file, MAX_FILE_BYTES);
	if (member_cache_path(agent->conf, path) == 0 &&
	    state_file_load(&state_plain_cache, path, &file) == 0 &&
	    agent_new_swim(agent, &channel->cached_env, &channel->cached) == 0) {
		for (struct span rest = buf_span(&file), bytes; next_cached_message(&rest, &bytes);)
			load_cached_message(agent, channel->cached, bytes);
	}
	buf_fini(&file);
	agent->cached_members = channel->cached;
	if (channel->cached && swim_n_live(channel->cached) > 1)
		LOG_INFO("cluster.remembered",
			 kv_uint("members", swim_n_live(channel->cached) - 1));
	return 0;
}

/* ---- expiry and periodic saves ---- */

/* Tries the cached members round robin, because the seeds in `join` may be gone. */
static void contact_cached_member(struct agent *agent, struct member_cache *channel)
{
	size_t n;
	const struct member *const *all = swim_members(channel->cached, &n);

	agent_step(agent,
		   &(struct swim_event){ .kind = SWIM_JOIN,
					 .addr = all[channel->n_join_attempts++ % n]->alive.addr });
}

static void member_cache_every_second(struct agent *agent)
{
	struct member_cache *channel = CHANNEL_STATE(agent, member_cache);
	mono_t now = loop_now(agent->loop);

	if (channel->cached && groups_alone(agent->groups)) {
		channel->cached_until = mono_add_ms(now, CONFIRM_MS);
		contact_cached_member(agent, channel);
	} else if (channel->cached && !mono_before(now, channel->cached_until)) {
		agent->cached_members = NULL;
		swim_free(TAKE(channel->cached));
		agent_view_changed(agent);
	}
	if (waits_for_report(agent, channel))
		return;
	int64_t age_ms = mono_diff_ms(now, channel->saved_at);
	if (!view_supersedes_cache(agent) || age_ms < min_save_interval_ms(agent->view->n_members))
		return;
	uint64_t hash = hash_steering_state(agent->view);
	if (hash == channel->saved_hash && age_ms < SAVE_MS)
		return;
	channel->saved_hash = hash;
	channel->saved_at = now;
	member_cache_save(agent);
}

static void save_for_next_process(struct agent *agent)
{
	if (view_supersedes_cache(agent) &&
	    !waits_for_report(agent, CHANNEL_STATE(agent, member_cache)))
		member_cache_save(agent);
}

/* `args` is the write end of a pipe, whose closing wakes the caller. */
static void on_save_request(struct agent *agent, const void *args, struct span bytes)
{
	(void)bytes;
	if (hears_edges(agent))
		save_for_next_process(agent);
	else
		member_cache_confirm(agent);
	close(*(const int *)args);
}

void member_cache_submit(struct cluster *cluster)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return;
	if (agent_post(cluster, on_save_request, AGENT_ARGS(ends[1]), SPAN_NONE) < 0)
		close(ends[1]);
	(void)poll(&(struct pollfd){ .fd = ends[0] }, 1, SUBMIT_WAIT_MS);
	close(ends[0]);
}

static void member_cache_finish(struct agent *agent)
{
	struct member_cache *channel = CHANNEL_STATE(agent, member_cache);

	save_for_next_process(agent);
	swim_free(channel->cached);
}

const struct cluster_channel member_cache = {
	.state_size = sizeof(struct member_cache),
	.start = member_cache_start,
	.finish = member_cache_finish,
	.every_second = member_cache_every_second,
};

/* ---- reading for --check ---- */

struct member_cache_reader {
	struct verify_key *ca_key; /* owned */
	struct pb_decoder message_decoder, fact_decoder;
	struct view *view;
	struct view_service services[FACT_MAX_SERVICES]; /* of the last member */
	size_t n_services;
};

static int compare_cached_services(const void *a, const void *b)
{
	return strcmp(((const struct view_service *)a)->name,
		      ((const struct view_service *)b)->name);
}

static void end_cached_member(struct member_cache_reader *reader)
{
	size_t n = reader->n_services;
	struct view_service *services = n ? view_services(reader->view, n) : NULL;

	reader->view->is_incomplete |= n == ARRAY_LEN(reader->services); /* it may have more */
	reader->n_services = 0;
	if (!services)
		return;
	struct view_member *member = &reader->view->members[reader->view->n_members - 1];

	memcpy(services, reader->services, n * sizeof(*services));
	qsort(services, n, sizeof(*services), compare_cached_services);
	member->services = services;
	member->n_services = n;
}

/* Returns the last member, or a new one after it, or NULL if its certificate is invalid. */
static struct view_member *cached_member_of(struct member_cache_reader *reader,
					    const struct swim_claim *claim)
{
	struct view *view = reader->view;
	struct certificate certificate;
	size_t n = view->n_members;

	if (n && member_id_equal(&view->members[n - 1].id, &claim->subject))
		return &view->members[n - 1];
	end_cached_member(reader);
	if (certificate_check(reader->ca_key, claim->certificate, time(NULL), &certificate) !=
	    CERTIFICATE_OK)
		return NULL;
	view->members[n] = (struct view_member){ .id = claim->subject,
						 .name = view_str(view, certificate.name),
						 .region = view_str(view, certificate.region),
						 .roles = certificate.roles,
						 .is_cached = true };
	if (!view->members[n].name || !view->members[n].region)
		return NULL;
	return &view->members[view->n_members++];
}

static void read_cached_fact(struct member_cache_reader *reader, struct view_member *member,
			     const struct swim_fact *fact)
{
	struct node_fact node;
	size_t n;

	/* The summaries of large regions are not read. */
	reader->view->is_incomplete |= fact_is_summary(fact->key) && fact->bytes.len;
	if (fact->key == FACT_NODE && fact_unpack_node(&reader->fact_decoder, fact->bytes, &node)) {
		memcpy(member->addresses, node.addresses, sizeof(member->addresses));
		member->n_addresses = node.n_addresses;
		member->version = view_str(reader->view, node.version);
	}
	if (fact_is_services(fact->key) &&
	    reader->n_services + FACT_PAGE_SERVICES <= ARRAY_LEN(reader->services) &&
	    fact_unpack_services(&reader->fact_decoder, fact->bytes, reader->view,
				 reader->services + reader->n_services, &n))
		reader->n_services += n;
}

static void read_cached_members(struct member_cache_reader *reader, struct span file)
{
	struct swim_message message;
	struct span bytes;
	size_t max = 0;

	for (struct span rest = file; max < MAX_MEMBERS && next_cached_message(&rest, &bytes);)
		max++;
	reader->view = view_new(max);
	if (!reader->view)
		return;
	reader->view->n_members = 0;
	for (size_t i = 0; i < max && next_cached_message(&file, &bytes); i++) {
		if (swim_decode(&reader->message_decoder, bytes, &message) != CODEC_OK ||
		    message.n_claims != 1)
			continue;
		struct view_member *member = cached_member_of(reader, &message.claims[0]);

		for (size_t k = 0; member && k < message.n_facts; k++)
			read_cached_fact(reader, member, &message.facts[k]);
	}
	end_cached_member(reader);
}

static bool read_keyring_ca_key(const char *keyring_path, struct verify_key **ret_key)
{
	char error[KEYRING_ERROR_MAX];
	struct keyring keyring;
	bool is_read = keyring_load(keyring_path, &keyring, error) == 0 &&
		       verify_key_new(keyring.cluster_public, ret_key) == 0;

	crypto_wipe(&keyring, sizeof(keyring));
	return is_read;
}

struct view *member_cache_read_view(const struct cluster_conf *conf)
{
	CLEANUP(free_drop) struct member_cache_reader *reader = calloc(1, sizeof(*reader));
	CLEANUP(buf_fini) struct buf file;
	char path[SMALL_FILE_PATH_MAX];

	buf_init(&file, MAX_FILE_BYTES);
	if (!reader || member_cache_path(conf, path) < 0 || small_file_check_regular(path) < 0 ||
	    state_file_load(&state_plain_cache, path, &file) < 0 ||
	    !read_keyring_ca_key(conf->keyring, &reader->ca_key))
		return NULL;
	pb_decoder_init(&reader->message_decoder, SWIM_MAX_STREAM_BYTES);
	pb_decoder_init(&reader->fact_decoder, FACT_MAX_BYTES);
	read_cached_members(reader, buf_span(&file));
	pb_decoder_fini(&reader->message_decoder);
	pb_decoder_fini(&reader->fact_decoder);
	verify_key_free(reader->ca_key);
	return reader->view;
}

/* ---- the new process of a binary upgrade ---- */

uint64_t member_cache_stamp(const struct cluster_conf *conf)
{
	char path[SMALL_FILE_PATH_MAX];

	if (member_cache_path(conf, path) < 0)
		return 0;
	return hash_file_stamp(path, 0);
}

/* The old process puts off a save while gossip is incomplete, and release 0.4.0 does not save for
 * an upgrade at all. But each saves a change within this wait, so an unchanged file is then
 * current. */
void member_cache_await_save(const struct cluster_conf *conf, uint64_t stamp)
{
	if (member_cache_stamp(conf) != stamp)
		return;
	struct view *saved = member_cache_read_view(conf);
	int64_t put_off_ms = saved ? MAX(CONFIRM_MS, REPORT_WAIT_MS) : 0;
	int64_t ms = MAX(put_off_ms, min_save_interval_ms(saved ? saved->n_members : 0)) +
		     MS_PER_S + SUBMIT_WAIT_MS;
	mono_t until = mono_add_ms(mono_read(), MIN(ms, (int64_t)SAVE_MS));

	view_unref(saved);
	while (member_cache_stamp(conf) == stamp && mono_before(mono_read(), until))
		(void)poll(NULL, 0, STAMP_POLL_MS);
}
