/* SPDX-License-Identifier: Apache-2.0
 *
 * key_store: the key directory is written first, so that after a crash the key set file has the
 * older generation, and the other GTMs supply the rest.
 */
#include "gtm/conf/key_store.h"

#include <dirent.h>
#include <pthread.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cluster/identity/key_file_format.h"
#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "core/process/privileges.h"
#include "core/state/state_file.h"
#include "gtm/dnssec/keygen.h"
#include "gtm/zone/zone.h"

enum { DIR_MODE = 0750, MAX_LOCK_PAUSES = 50, LOCK_PAUSE_NS = 10 * 1000 * 1000 };

static pthread_mutex_t store_mutex = PTHREAD_MUTEX_INITIALIZER;
static const struct state_file set_file = {
	.format = &format_json, .mode = 0600, .no_retry = true, .is_early = true
};

/* ---- names ---- */

const char *key_store_state(const struct gtm_conf *gtm)
{
	return gtm->state_directory ?: gtm->cluster.conf.identity;
}

static const char *store_entry_name(const char *zone, const char *suffix,
				    char text[DNSKEY_PREFIX_MAX])
{
	char prefix[DNSKEY_PREFIX_MAX];
	uint8_t wire[ZONE_MAX_NAME];

	dnskey_file_prefix(span_of(wire, zone_name_from_text(zone, wire)), prefix);
	snprintf(text, DNSKEY_PREFIX_MAX, "%.*s%s", (int)strlen(prefix) - 2, prefix + 1, suffix);
	return text;
}

const char *key_store_file_name(const char *zone, char text[DNSKEY_PREFIX_MAX])
{
	return store_entry_name(zone, "json", text);
}

static bool store_entry_path(const struct gtm_zone_conf *zone, const char *suffix,
			     char path[SMALL_FILE_PATH_MAX])
{
	char name[DNSKEY_PREFIX_MAX];

	return zone->dnssec.state &&
	       snprintf(path, SMALL_FILE_PATH_MAX, "%s/" KEY_STORE_DIR "/%s", zone->dnssec.state,
			store_entry_name(zone->name, suffix, name)) < SMALL_FILE_PATH_MAX;
}

void key_store_locate(struct conf *conf, const struct gtm_conf *gtm, struct gtm_zone_conf *zone)
{
	struct gtm_dnssec_conf *dnssec = &zone->dnssec;
	const char *state = dnssec->state = key_store_state(gtm);
	char path[SMALL_FILE_PATH_MAX];

	dnssec->is_in_cluster = gtm->cluster.set && state;
	dnssec->is_shared = dnssec->is_in_cluster && dnssec->policy != GTM_POLICY_FILES;
	if (dnssec->keys) { /* outside the state directory, a mount may have failed */
		dnssec->dir = dnssec->keys;
		dnssec->creates_dir = dnssec->is_in_cluster &&
				      span_starts(span_str(dnssec->keys), span_str(state)) &&
				      dnssec->keys[strlen(state)] == '/';
		return;
	}
	char *dir =
		store_entry_path(zone, "keys", path) ? conf_alloc(conf, strlen(path) + 1) : NULL;
	if (!dir) {
		conf_error(conf, &zone->name,
			   "zone %s has no directory for its keys: set `state_directory` or "
			   "`dnssec.keys`",
			   zone->name);
		return;
	}
	dnssec->dir = memcpy(dir, path, strlen(path) + 1);
	dnssec->creates_dir = true;
}

struct gtm_zone_conf key_store_unsigned_zone(const struct gtm_conf *gtm, const char *name)
{
	return (struct gtm_zone_conf){ .name = name, .dnssec.state = key_store_state(gtm) };
}

void key_store_list(const char *state, void (*fn)(const char *zone, void *arg), void *arg)
{
	char text[SMALL_FILE_PATH_MAX];
	DIR *dir = state && small_file_path(state, KEY_STORE_DIR, text) == 0 ? opendir(text) : NULL;

	if (!dir)
		return;
	for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
		if (!span_ends(span_str(entry->d_name), SPAN_LIT(".json")))
			continue;
		snprintf(text, sizeof(text), "%.*s", (int)(strlen(entry->d_name) - strlen("json")),
			 entry->d_name);
		for (char *at = strstr(text, "%2F"); at; at = strstr(at, "%2F")) {
			*at = '/';
			memmove(at + 1, at + 3, strlen(at + 3) + 1);
		}
		fn(text, arg);
	}
	closedir(dir);
}

int key_store_make_dirs(const struct gtm_zone_conf *zone, const char *user)
{
	const struct gtm_dnssec_conf *conf = &zone->dnssec;
	char path[SMALL_FILE_PATH_MAX + 16];
	int r = 0;

	if (conf->state && (conf->is_in_cluster || !conf->dir)) {
		snprintf(path, sizeof(path), "%s/" KEY_STORE_DIR, conf->state);
		r = privileges_make_dirs(path, DIR_MODE, user);
	}
	if (r == 0 && conf->creates_dir)
		r = privileges_make_dirs(conf->dir, DIR_MODE, user);
	return err_pass(r);
}

/* ---- reading ---- */

/* What was on disk. */
struct stored_keys {
	const struct gtm_zone_conf *zone;
	uint8_t wire[ZONE_MAX_NAME];
	struct span name;
	struct dnskey copies[DNSKEYS_MAX];
	struct dnskeys in_dir; /* `secret` only tells whether there was one */
	int64_t file_digest;
	bool is_mirror; /* the key directory has had the file's keys */
};

/* A file that cannot be used counts as empty: the key directory or another GTM has the keys. */
static int read_set_file(struct stored_keys *stored, struct key_set *ret_set)
{
	char path[SMALL_FILE_PATH_MAX], error[160];
	CLEANUP(secret_buf_fini) struct buf text;
	CLEANUP(buf_fini) struct buf ignored;

	buf_init(&text, KEY_SET_MAX_BYTES);
	buf_init(&ignored, KEY_STORE_MAX_ERROR_BYTES);
	int r = store_entry_path(stored->zone, "json", path)
			? state_file_load(&set_file, path, &text)
			: -ENOENT;
	if (r < 0) /* a file on a slow disk is intact, and must not be replaced */
		return err_pass(r == -DISK_EHUNG ? r : key_set_init(ret_set));
	CLEANUP(json_drop)
	json_t *json = json_from(buf_span(&text), text.len, error, sizeof(error));
	if (key_set_from_json(json, stored->name, &ignored, ret_set) < 0) {
		key_set_fini(ret_set);
		return err_pass(key_set_init(ret_set));
	}
	stored->is_mirror = flag_at(json, "is_mirror");
	stored->file_digest = key_set_digest(ret_set);
	return 0;
}

/* The key directory decides, because an operator or another server may have changed it. */
static void annotate_from_mirror(struct key_set *set, const struct key_set *mirror)
{
	set->generation = mirror->generation;
	for (size_t i = 0; i < set->keys.n; i++) {
		struct dnskey *key = &set->keys.keys[i];
		const struct dnskey *known = dnskeys_find(&mirror->keys, key);
		key->must_roll = known && known->must_roll;
		if (!key->times.publish_s)
			key->published_s = known ? known->published_s : time(NULL);
	}
	/* No rollover removes another signer's key, so the deletion of its file must spread. */
	for (size_t i = 0; i < mirror->keys.n; i++) {
		const struct dnskey *key = &mirror->keys.keys[i];
		set->generation += !key->secret && !dnskeys_find(&set->keys, key);
	}
}

static int read_stored_keys(struct stored_keys *stored, struct buf *errors, struct key_set *set)
{
	const struct gtm_dnssec_conf *conf = &stored->zone->dnssec;
	CLEANUP(key_set_fini) struct key_set file = { 0 };

	*set = (struct key_set){ 0 };
	stored->name = span_of(stored->wire, zone_name_from_text(stored->zone->name, stored->wire));
	if (!conf->dir)
		return err_pass(read_set_file(stored, set));
	int r = conf->creates_dir && access(conf->dir, F_OK) < 0 && errno == ENOENT
			? key_set_init(set)
			: dnskeys_read(conf->dir, stored->name, errors, &set->keys);
	if (r == 0)
		r = read_set_file(stored, &file);
	if (r < 0)
		return err_pass(r);
	stored->in_dir = (struct dnskeys){ .keys = stored->copies, .n = set->keys.n };
	memcpy(stored->copies, set->keys.keys, set->keys.n * sizeof(struct dnskey));
	/* Keys that an earlier configuration left behind must not hide an import. */
	bool is_leftover = !stored->is_mirror && (!conf->keys || key_set_is_tentative(set));
	if (conf->policy == GTM_POLICY_FILES &&
	    ((dnskeys_have_secret(&set->keys, 0) && !is_leftover) || key_set_is_tentative(&file)))
		set->generation = file.generation;
	else if (stored->is_mirror && dnskeys_have_secret(&set->keys, DNSKEY_SEP))
		annotate_from_mirror(set, &file);
	else
		r = key_set_merge(set, &file);
	if (r == 0)
		return 0;
	buf_printf(errors,
		   "%s: with the keys of other GTMs, there are more than %d: remove unused keys\n",
		   conf->dir, DNSKEYS_MAX);
	return err_new(-EINVAL);
}

/* The directory is used without a time limit, so a thread that has one tests it first. */
static int lock_key_store(const struct gtm_dnssec_conf *conf)
{
	int64_t limit_ms = disk_call_set_limit(0);
	struct timespec until;
	struct stat st;

	disk_call_set_limit(limit_ms);
	if (!limit_ms)
		return -pthread_mutex_lock(&store_mutex);
	if ((conf->dir && disk_stat(conf->dir, &st) == -DISK_EHUNG) ||
	    (conf->state && disk_stat(conf->state, &st) == -DISK_EHUNG))
		return err_new(-DISK_EHUNG);
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += disk_calls_overdue(NULL, NULL) ? 0 : limit_ms / MS_PER_S;
	return pthread_mutex_timedlock(&store_mutex, &until) ? err_new(-EWOULDBLOCK) : 0;
}

int key_store_read(const struct gtm_zone_conf *zone, struct buf *errors, struct key_set *ret_set)
{
	struct stored_keys stored = { .zone = zone };

	if (!zone->dnssec.dir) /* one file, which is replaced atomically */
		return err_pass(read_stored_keys(&stored, errors, ret_set));
	*ret_set = (struct key_set){ 0 };
	int r = lock_key_store(&zone->dnssec);
	if (r < 0)
		return err_pass(r);
	r = read_stored_keys(&stored, errors, ret_set);
	pthread_mutex_unlock(&store_mutex);
	return r == 0 && stored.file_digest && !stored.is_mirror ? KEY_STORE_UNSAVED : r;
}

/* ---- writing ---- */

/* A key that has not completed its rollover is kept under another name. */
static int drop_key_files(const struct stored_keys *stored, struct dnskey key)
{
	const char *dir = stored->zone->dnssec.dir;

	if (!key.times.delete_s || key.times.delete_s > time(NULL))
		return err_pass(key_files_set_aside(dir, stored->name, &key));
	key.secret = NULL;
	key.change = DNSKEY_REMOVED;
	return err_pass(
		key_files_save(dir, stored->name, &(struct dnskeys){ .keys = &key, .n = 1 }));
}

static int write_key_dir(const struct stored_keys *stored, struct dnskeys *keys)
{
	const char *dir = stored->zone->dnssec.dir;
	int r = 0;

	for (size_t i = 0; r == 0 && i < stored->in_dir.n; i++) {
		if (!dnskeys_find(keys, &stored->copies[i]))
			r = drop_key_files(stored, stored->copies[i]);
	}
	for (size_t i = 0; r == 0 && i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		const struct dnskey *old = dnskeys_find(&stored->in_dir, key);
		if (key->change == DNSKEY_REMOVED)
			continue;
		if (!old || !old->secret != !key->secret) {
			key->change = DNSKEY_NEW;
			r = key_files_set_aside(dir, stored->name, key); /* half of a pair */
		} else if (memcmp(&old->times, &key->times, sizeof(key->times)) != 0) {
			key->change = DNSKEY_RETIMED;
		}
	}
	return err_pass(r < 0 ? r : key_files_save(dir, stored->name, keys));
}

static int write_set_file(const struct stored_keys *stored, const struct key_set *set)
{
	const struct gtm_dnssec_conf *conf = &stored->zone->dnssec;
	char path[SMALL_FILE_PATH_MAX];
	bool has_path = store_entry_path(stored->zone, "json", path);

	if (conf->dir && !conf->is_in_cluster)
		return stored->file_digest ? err_pass(state_file_remove(&set_file, path)) : 0;
	if (key_set_digest(set) == stored->file_digest && (stored->is_mirror || !conf->dir))
		return 0;
	if (!has_path)
		return err_new(-ENAMETOOLONG);
	CLEANUP(json_drop) json_t *json = key_set_to_json(set, stored->name);
	if (json_object_set_new(json, "is_mirror", json_boolean(conf->dir)) < 0)
		return err_new(-ENOMEM);
	return err_pass(state_file_save_json(&set_file, path, json));
}

static int lock_key_dir(const char *dir, int *ret_lock)
{
	int r = key_files_lock(dir, ret_lock);

	for (unsigned i = 0; r == -EWOULDBLOCK && i < MAX_LOCK_PAUSES; i++) {
		nanosleep(&(struct timespec){ .tv_nsec = LOCK_PAUSE_NS }, NULL);
		r = key_files_lock(dir, ret_lock);
	}
	return err_pass(r);
}

int key_store_edit(const struct gtm_zone_conf *zone, key_store_fn fn, void *arg, struct buf *errors)
{
	const struct gtm_dnssec_conf *conf = &zone->dnssec;
	struct stored_keys stored = { .zone = zone };
	CLEANUP(key_set_fini) struct key_set set = { 0 };
	int lock = -1;
	int r = lock_key_store(conf);

	if (r < 0)
		return err_pass(r);
	r = key_store_make_dirs(zone, NULL);
	if (r == 0 && conf->dir && conf->policy != GTM_POLICY_FILES) /* else it may be read-only */
		r = lock_key_dir(conf->dir, &lock);
	if (r == 0)
		r = read_stored_keys(&stored, errors, &set);
	if (r == 0 && fn)
		r = fn(zone, &set, arg);
	if (r == 0 && dnskeys_have_secret(&set.keys, 0)) {
		r = conf->dir ? write_key_dir(&stored, &set.keys) : 0;
		if (r == 0)
			r = write_set_file(&stored, &set);
	}
	if (lock >= 0)
		key_files_unlock(lock);
	pthread_mutex_unlock(&store_mutex);
	return r;
}
