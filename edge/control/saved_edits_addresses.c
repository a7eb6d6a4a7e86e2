/* SPDX-License-Identifier: Apache-2.0
 *
 * saved_edits_addresses: saves and restores an operator's run-time changes to pools (origins.json),
 * the origins' resolved addresses (addresses.json), and the key of sticky cookies (sticky.key).
 */
#include <stdio.h>

#include "cluster/identity/keyring_format.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "edge/control/control_priv.h"
#include "edge/origin/dns_cache_file.h"

static const char edits_name[] = "origins.json", addresses_name[] = "addresses.json";

/* -ENOENT: no state directory is configured. */
static int edge_state_path(const struct edge_control *control, const char *name, char *ret_path)
{
	const char *dir = control->env.config->edge->state_folder;

	return dir ? err_pass(small_file_path(dir, name, ret_path)) : err_new(-ENOENT);
}

int edge_changes_path(const struct edge_control *control, const char *name, char *ret_path)
{
	const struct edge_conf *edge = control->env.initial->edge;
	const char *dir = edge->state_folder ?: edge->cluster.conf.identity;

	if (dir)
		return err_pass(small_file_path(dir, name, ret_path));
	if (!edge->process.takeover)
		return err_new(-ENOENT);
	snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s.%s", edge->process.takeover, name);
	return 0;
}

int edge_save_origin_edits(const struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = edge_changes_path(control, edits_name, path);

	return r < 0 ? err_pass(r) : err_pass(origin_edits_save(control->edits, path));
}

struct addresses_write {
	struct state_write write;
	struct origin_view *view; /* a reference */
};

static void addresses_write_run(struct state_write *write)
{
	const struct addresses_write *job = CONTAINER_OF(write, struct addresses_write, write);
	int r = dns_cache_write(job->view, false, write->path);

	if (r < 0)
		LOG_ERROR("origins.remember", kv_str("file", write->path), kv_err(r));
}

static void addresses_write_free(struct state_write *write)
{
	struct addresses_write *job = CONTAINER_OF(write, struct addresses_write, write);

	origin_view_unref(job->view);
	free(job);
}

/* Also saves an empty list, so that a restart does not bring a removed address back. */
void edge_save_addresses(struct edge_control *control)
{
	uint64_t hash = dns_cache_hash(control->env.origins);

	if (!control->env.config->edge->state_folder || hash == control->addresses_hash)
		return;
	CLEANUP(free_drop) struct addresses_write *job = malloc(sizeof(*job));
	if (!job)
		return; /* the next change tries again */
	*job = (struct addresses_write){
		{ .run = addresses_write_run, .free = addresses_write_free }, control->env.origins
	};
	control->addresses_hash = hash;
	int r = edge_state_path(control, addresses_name, job->write.path);
	if (r < 0) {
		LOG_ERROR("origins.remember", kv_str("file", job->write.path), kv_err(r));
		return;
	}
	snapshot_ref(&job->view->snapshot);
	state_file_submit(&TAKE(job)->write);
}

/* The file lies beside the upgrade socket, whose directory exists and is writable. */
static void upgrade_origins_path(const struct edge_control *control, char *ret_path)
{
	snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s.origins",
		 control->env.initial->edge->process.takeover);
}

void edge_save_for_successor(const struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];

	upgrade_origins_path(control, path);
	int r = dns_cache_write(control->env.origins, true, path);
	if (r < 0)
		LOG_ERROR("origins.remember", kv_str("file", path), kv_err(r));
}

int edge_restore_origins(struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = origin_edits_new(&control->edits);

	if (r == 0 && control->daemon.predecessor) {
		upgrade_origins_path(control, path);
		r = dns_cache_read(path, &control->env.origins);
		(void)state_file_remove(&state_json_message,
					path); /* valid only for this upgrade */
	}
	if (r == 0 && edge_changes_path(control, edits_name, path) == 0)
		r = origin_edits_load(control->edits, path);
	if (r < 0 || !control->env.config->edge->state_folder)
		return err_pass(r);
	r = edge_state_path(control, addresses_name, path);
	if (r == 0 && !control->env.origins)
		r = dns_cache_read(path, &control->env.origins);
	if (control->env.origins && dns_cache_hash(control->env.origins))
		control->addresses_hash = UINT64_MAX; /* the first view replaces the file */
	return err_pass(r);
}

/* ---- the key of sticky cookies ---- */

enum { MAX_KEY_FILE_BYTES = 1024, MACHINE_ID_BYTES = 32 };

/* All members have the CA's public key, no client is given it, and no rotation changes it. */
static bool read_cluster_sticky_key(const struct edge_conf *edge, struct buf *key)
{
	char error[KEYRING_ERROR_MAX];
	struct keyring keyring;
	bool is_read =
		edge->cluster.set && keyring_load(edge->cluster.conf.keyring, &keyring, error) == 0;

	if (is_read)
		buf_add(key, span_of(keyring.cluster_public, CRYPTO_KEY_BYTES));
	crypto_wipe(&keyring, sizeof(keyring));
	return is_read;
}

static int create_sticky_key(const char *path, struct buf *key)
{
	uint8_t bytes[CRYPTO_KEY_BYTES];
	char hex[2 * CRYPTO_KEY_BYTES + 1];
	int r = crypto_random(bytes, sizeof(bytes));

	if (r < 0)
		return err_pass(r);
	hex_write(span_of(bytes, sizeof(bytes)), hex);
	buf_printf(key, "%s\n", hex);
	return err_pass(state_file_create(&state_plain, path, buf_span(key)));
}

/* It outlasts a reboot, unlike a file beside the upgrade socket. A container may lack it. */
static bool read_machine_id(struct buf *key)
{
	if (small_file_read("/etc/machine-id", key) == 0 && key->len >= MACHINE_ID_BYTES)
		return true;
	buf_reset(key);
	return false;
}

static bool read_saved_sticky_key(const struct edge_control *control, struct buf *key)
{
	char path[SMALL_FILE_PATH_MAX];

	if (edge_changes_path(control, "sticky.key", path) < 0)
		return false;
	int r = state_file_load(&state_plain, path, key);
	if (r == -ENOENT)
		r = create_sticky_key(path, key);
	if (r == 0)
		return true;
	LOG_ERROR("sticky.key", kv_str("file", path), kv_err(r),
		  kv_str("msg", "cannot read or create the key of sticky cookies, so a restart may "
				"end the sessions; check state_directory"));
	buf_reset(key);
	return false;
}

static bool needs_sticky_key(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_pools; i++) {
		if (edge->pools[i].sticky.set && !edge->pools[i].sticky.secret)
			return true;
	}
	return false;
}

int edge_load_sticky_key(struct edge_control *control, const struct edge_conf *edge)
{
	CLEANUP(buf_fini) struct buf key;

	buf_init(&key, MAX_KEY_FILE_BYTES);
	if (control->has_secret || !needs_sticky_key(edge))
		return 0;
	bool has_key = read_cluster_sticky_key(edge, &key) ||
		       (edge->state_folder && read_saved_sticky_key(control, &key)) ||
		       read_machine_id(&key) ||
		       (!edge->state_folder && read_saved_sticky_key(control, &key));
	int r = has_key ? crypto_sha256(buf_span(&key), control->secret)
			: crypto_random(control->secret, sizeof(control->secret));
	control->has_secret = r == 0;
	return err_pass(r);
}
