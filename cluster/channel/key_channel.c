/* SPDX-License-Identifier: Apache-2.0
 *
 * key_channel: what all members agree on before they listen to each other: the keyring, and who was
 * evicted. Each member says as a fact of its own which keyring it has; whoever sees a later one
 * takes it. So the same fact offers a change and confirms it, and it does not matter whom the
 * operator told, who was away, or who has died since. What was taken is kept in the identity's
 * folder, for the configured file may be root's.
 */
#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/state/format_version.h"

enum {
	/* Nobody was away for so many changes: who says so wants to use the numbers up. */
	MAX_REVISIONS_AHEAD = 65536,
	SECONDS_A_DAY = 86400,
	ENDS_SOON_S = 14 * SECONDS_A_DAY,
};

static void save(const struct cluster *cluster, const char *name, struct span bytes)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(cluster->conf->identity, name, path);

	if (r == 0)
		r = format_write(identity_file_format(name), path, bytes, 0600);
	if (r < 0)
		LOG_ERROR("cluster.keys_unsaved", kv_str("file", name),
			  kv_str("folder", cluster->conf->identity), kv_err(r));
}

static void save_keyring(const struct cluster *cluster)
{
	struct buf text;

	buf_init(&text, KEYRING_MAX_BYTES);
	keyring_print(&cluster->keyring, &text);
	save(cluster, IDENTITY_KEYRING_FILE, buf_span(&text));
	crypto_wipe(text.at, text.len);
	buf_fini(&text);
}

/* --- the keyring ---------------------------------------------------------------------------- */

static void say_keyring(struct cluster *cluster)
{
	uint8_t bytes[CONTENT_MAX_BYTES];
	size_t len = content_pack_keyring(&cluster->keyring, bytes);

	drive_publish(cluster, CONTENT_KEYRING, span_of(bytes, len));
}

static void take_keyring(struct cluster *cluster, const struct keyring *newer, const char *from)
{
	struct keyring *ours = &cluster->keyring;

	memcpy(ours->secrets, newer->secrets, sizeof(ours->secrets));
	ours->n_secrets = newer->n_secrets;
	ours->in_use = newer->in_use;
	ours->revision = newer->revision;
	LOG_INFO("cluster.keyring", kv_uint("revision", ours->revision),
		 kv_uint("secrets", ours->n_secrets), kv_uint("in_use", keyring_nth(ours, 0)->id),
		 kv_str("from", from));
}

/* What operators do is on disk at once: who is killed now must not come back with a secret that was
 * removed. Only a member that makes one keyring after the other has to wait. */
static void save_keyring_soon(struct cluster *cluster)
{
	static const struct limit_rate rate = { .interval_ns = 1000000000, .burst = 20 };

	cluster->keyring_unsaved =
		!limit_rate_take(&rate, loop_now(cluster->thread.loop), &cluster->keyring_saves_ns)
			 .passes;
	if (!cluster->keyring_unsaved)
		save_keyring(cluster);
}

static void change_keyring(struct cluster *cluster, const struct keyring *newer, const char *from)
{
	take_keyring(cluster, newer, from);
	save_keyring_soon(cluster);
	say_keyring(cluster);
}

/* One that was written by hand has the number of the one before it. */
static bool is_later_file(const struct keyring *ours, struct keyring *file)
{
	if (file->revision == ours->revision && keyring_compare(ours, file) != 0)
		file->revision++;
	return keyring_compare(ours, file) < 0;
}

static void read_file_again(struct cluster *cluster)
{
	char reterr[KEYRING_ERROR_MAX] = "";
	struct keyring file;
	const char *path = cluster->conf->keyring;

	if (keyring_load(path, &file, reterr) < 0) {
		LOG_WARN("cluster.keyring_unusable", kv_str("file", path), kv_str("reason", reterr),
			 kv_str("do", "correct the file"));
		return;
	}
	if (memcmp(file.cluster_public, cluster->keyring.cluster_public, CRYPTO_KEY_BYTES) != 0)
		LOG_WARN(
			"cluster.keyring_unusable", kv_str("file", path),
			kv_str("reason",
			       "it belongs to another cluster; changing clusters needs a restart"));
	else if (is_later_file(&cluster->keyring, &file))
		change_keyring(cluster, &file, path);
	else if (keyring_compare(&cluster->keyring, &file) != 0)
		LOG_WARN(
			"cluster.keyring_old", kv_str("file", path),
			kv_uint("its_revision", file.revision),
			kv_uint("revision", cluster->keyring.revision),
			kv_str("do", "use meridianctl keyring, or raise the revision in the file"));
	crypto_wipe(&file, sizeof(file));
}

/* Empty: the same as we say, or nothing. */
static struct span other_words(const struct cluster *cluster, const struct member *member,
			       uint32_t key)
{
	struct span theirs = facts_bytes(&member->facts, key);

	return span_eq(theirs, facts_bytes(&groups_me(cluster->groups)->facts, key)) ? SPAN_NONE
										     : theirs;
}

static void look_at_keyring(struct cluster *cluster, const struct member *member)
{
	struct span said = other_words(cluster, member, CONTENT_KEYRING);
	struct keyring theirs;

	if (said.len == 0 || !content_unpack_keyring(&cluster->in, said, &theirs) ||
	    keyring_compare(&cluster->keyring, &theirs) >= 0)
		return;
	if (theirs.revision - cluster->keyring.revision <= MAX_REVISIONS_AHEAD)
		change_keyring(cluster, &theirs, proof_certificate(member->key)->name);
}

/* --- evictions ------------------------------------------------------------------------------ */

static void say_evictions(struct cluster *cluster)
{
	if (cluster->evictions.number > 0)
		drive_publish(cluster, CONTENT_EVICTIONS, evictions_bytes(&cluster->evictions));
}

static void cut_off(struct cluster *cluster, const struct member_id *id)
{
	const struct certificate *certificate = drive_certificate(cluster, id);

	if (member_id_equal(id, &cluster->identity->certificate.id)) {
		LOG_ERROR("cluster.evicted_ourselves", kv_str("identity", cluster->conf->identity),
			  kv_str("do",
				 "run meridianctl cluster admit with a new identity directory"));
		return;
	}
	links_forget(cluster->links, id);
	tcp_forget(cluster->tcp, id);
	LOG_WARN("cluster.evicted", kv_str("member", certificate ? certificate->name : "unknown"));
}

static void take_evictions(struct cluster *cluster, const struct evictions *newer)
{
	struct evictions before = cluster->evictions;

	cluster->evictions = *newer;
	save(cluster, IDENTITY_EVICTIONS_FILE, evictions_bytes(newer));
	for (size_t i = 0; i < newer->n; i++) {
		if (!evictions_has(&before, &newer->ids[i]))
			cut_off(cluster, &newer->ids[i]);
	}
	say_evictions(cluster);
	drive_secrets_betrayed(cluster);
	drive_view_changed(cluster);
}

static void look_at_evictions(struct cluster *cluster, const struct member *member)
{
	struct span said = other_words(cluster, member, CONTENT_EVICTIONS);
	struct evictions theirs;

	if (said.len > 0 &&
	    evictions_read(cluster->identity->authority, said, cluster->evictions.number, &theirs))
		take_evictions(cluster, &theirs);
}

/* --- the life of both ----------------------------------------------------------------------- */

static void load_learned_keyring(struct cluster *cluster)
{
	char path[SMALL_FILE_PATH_MAX], reterr[KEYRING_ERROR_MAX] = "";
	struct keyring learned, *file = &cluster->keyring;
	int r = small_file_path(cluster->conf->identity, IDENTITY_KEYRING_FILE, path);

	if (r == 0)
		r = keyring_load(path, &learned, reterr);
	if (r < 0 && r != -ENOENT)
		LOG_WARN("cluster.keyring_unusable", kv_str("file", path),
			 kv_str("reason", reterr));
	if (r == 0 && memcmp(learned.cluster_public, file->cluster_public, CRYPTO_KEY_BYTES) == 0 &&
	    !is_later_file(&learned, file))
		take_keyring(cluster, &learned, path);
	else
		save_keyring(cluster);
}

static int load_evictions(struct cluster *cluster)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf bytes;
	int r = small_file_path(cluster->conf->identity, IDENTITY_EVICTIONS_FILE, path);

	buf_init(&bytes, EVICTIONS_MAX_BYTES);
	if (r == 0)
		r = format_read(&format_plain, path, &bytes);
	/* One of another cluster is none of ours; the others will say what holds here. */
	if (r == 0 &&
	    !evictions_read(cluster->identity->authority, buf_span(&bytes), 0, &cluster->evictions))
		LOG_WARN("cluster.evictions_unusable", kv_str("file", path));
	buf_fini(&bytes);
	if (r == 0 || r == -ENOENT)
		return 0;
	LOG_ERROR("cluster.evictions_unusable", kv_str("file", path), kv_err(r),
		  kv_str("msg", "cannot read the eviction list in cluster.identity"));
	return err_pass(r);
}

int drive_keys_load(struct cluster *cluster)
{
	cluster->keyring_age.taken = cluster->keyring_age.seen =
		hash_file_stamp(cluster->conf->keyring, 0);
	load_learned_keyring(cluster);
	return err_pass(load_evictions(cluster));
}

void drive_keys_say(struct cluster *cluster)
{
	say_keyring(cluster);
	say_evictions(cluster);
}

/* What we take we say, and a step may change who is there: so the group is asked anew each time. */
static void look_at_all(struct cluster *cluster, enum level level,
			void (*look)(struct cluster *cluster, const struct member *member))
{
	for (size_t i = 0;; i++) {
		const struct swim *swim = groups_swim(cluster->groups, level);
		size_t n = 0;
		const struct member *const *members = swim ? swim_members(swim, &n) : NULL;

		if (i >= n)
			return;
		if (!members[i]->is_self && !evictions_has(&cluster->evictions, &members[i]->id))
			look(cluster, members[i]);
	}
}

void drive_keys_look(struct cluster *cluster)
{
	for (enum level level = 0; level < N_LEVELS; level++) {
		look_at_all(cluster, level, look_at_evictions);
		look_at_all(cluster, level, look_at_keyring);
	}
}

/* All sessions end with it: a person has to hear of that before. */
static void watch_certificate(struct cluster *cluster)
{
	mono_t now = loop_now(cluster->thread.loop);
	int64_t left_s =
		cluster->identity->certificate.not_after_s - loop_wall_s(cluster->thread.loop);

	left_s = MAX(left_s, INT64_C(0));
	metric_set(cluster->metrics.block, CLUSTER_METRIC_CERTIFICATE_END,
		   cluster->identity->certificate.not_after_s);
	if (left_s > ENDS_SOON_S || mono_before(now, cluster->certificate_said_at))
		return;
	cluster->certificate_said_at = mono_add_ms(now, (int64_t)SECONDS_A_DAY * 1000);
	LOG_WARN("cluster.certificate_ends", kv_str("identity", cluster->conf->identity),
		 kv_uint("days_left", (uint64_t)left_s / SECONDS_A_DAY),
		 kv_str("do", "run meridianctl cluster admit with the same directory, then restart "
			      "this member"));
}

void drive_keys_second(struct cluster *cluster)
{
	struct file_age *age = &cluster->keyring_age;

	watch_certificate(cluster);
	drive_events_resave(cluster);
	if (cluster->keyring_unsaved)
		save_keyring_soon(cluster);
	if (file_news(age, hash_file_stamp(cluster->conf->keyring, 0)) != FILE_NEWS_READY)
		return;
	age->taken = age->seen;
	read_file_again(cluster);
}

/* --- orders --------------------------------------------------------------------------------- */

struct keyring_order {
	struct mail mail;
	struct cluster *cluster;
	enum keyring_change change;
	uint8_t id;
};

static int apply_change(struct keyring *keyring, enum keyring_change change, uint8_t id)
{
	switch (change) {
	case KEYRING_INSTALL:
		return keyring_install(keyring, id);
	case KEYRING_USE:
		return keyring_use(keyring, id);
	case KEYRING_REMOVE:
		return keyring_remove(keyring, id);
	}
	UNREACHABLE();
}

static const char *change_problem(int r)
{
	switch (-r) {
	case ENOSPC:
		return "the keyring is full";
	case EEXIST:
		return "a secret has this number";
	case ENOENT:
		return "no secret has this number";
	case EBUSY:
		return "the secret is in use";
	case EINVAL:
		return "the number is out of range";
	default:
		return err_text(r);
	}
}

static void on_keyring_mail(struct mail *mail, bool dropped)
{
	struct keyring_order *order = CONTAINER_OF(mail, struct keyring_order, mail);

	if (!dropped) {
		struct keyring changed = order->cluster->keyring;
		int r = apply_change(&changed, order->change, order->id);

		if (r == 0)
			change_keyring(order->cluster, &changed, "an operator");
		else
			LOG_WARN("cluster.keyring_unchanged", kv_uint("secret", order->id),
				 kv_str("error", change_problem(r)),
				 kv_str("msg",
					"the keyring was not changed; see meridianctl keyring"));
		crypto_wipe(&changed, sizeof(changed));
	}
	free(order);
}

int cluster_change_keyring(struct cluster *cluster, enum keyring_change change, uint8_t id)
{
	struct keyring_order *order = malloc(sizeof(*order));

	if (!order)
		return err_new(-ENOMEM);
	*order = (struct keyring_order){
		.mail = { .fn = on_keyring_mail }, .cluster = cluster, .change = change, .id = id
	};
	mailbox_post(&cluster->thread.mailbox, &order->mail);
	return 0;
}

struct eviction_order {
	struct mail mail;
	struct cluster *cluster;
	struct evictions evictions;
};

/* The authority's folder came back from a copy: what it says now does not know of later ones. */
static void refuse_evictions(const struct cluster *cluster, const struct evictions *older)
{
	if (!span_eq(evictions_bytes(older), evictions_bytes(&cluster->evictions)))
		LOG_ERROR("cluster.evictions_old", kv_uint("number", older->number),
			  kv_uint("ours", cluster->evictions.number),
			  kv_str("do", "copy `evictions` from this member's identity directory to "
				       "the CA directory, and evict again"));
}

static void on_eviction_mail(struct mail *mail, bool dropped)
{
	struct eviction_order *order = CONTAINER_OF(mail, struct eviction_order, mail);

	if (!dropped && order->evictions.number > order->cluster->evictions.number)
		take_evictions(order->cluster, &order->evictions);
	else if (!dropped)
		refuse_evictions(order->cluster, &order->evictions);
	free(order);
}

int cluster_evict(struct cluster *cluster, struct span list)
{
	struct eviction_order *order = calloc(1, sizeof(*order));

	if (!order)
		return err_new(-ENOMEM);
	if (!evictions_read(cluster->identity->authority, list, 0, &order->evictions)) {
		free(order);
		return err_new(-EINVAL);
	}
	order->mail.fn = on_eviction_mail;
	order->cluster = cluster;
	mailbox_post(&cluster->thread.mailbox, &order->mail);
	return 0;
}
