/* SPDX-License-Identifier: Apache-2.0
 *
 * saved_edits_addresses: saves and restores an operator's run-time changes to pools (origins.json),
 * the origins' resolved addresses (addresses.json), and the key of sticky cookies (sticky.key).
 */
#include "cluster/identity/keyring_format.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/saved_state.h"
#include "edge/control/control_priv.h"
#include "edge/origin/dns_cache_file.h"

enum { MAX_FILE_BYTES = 8 << 20 };

static struct saved_state edits_state, addresses_state;

/* Takes ownership of `root`. */
static bool encode_saved_json(json_t *root, struct buf *out)
{
	json_into(out, root);
	buf_add_byte(out, '\n');
	json_decref(root);
	return true;
}

static bool edits_encode(void *edits, struct buf *out)
{
	return encode_saved_json(origin_edits_to_json(edits), out);
}

static int edits_decode(void *edits, struct span bytes)
{
	return err_pass(origin_edits_parse(edits, bytes, edits_state.path));
}

static struct saved_state edits_state = {
	.name = "origins.json",
	.place = SAVED_ANYWHERE,
	.file = &state_json,
	.max_bytes = MAX_FILE_BYTES,
	.encode = edits_encode,
	.decode = edits_decode,
	.unread = { LOG_LEVEL_ERROR, "saved.wrong",
		    "the state file is unusable and is ignored; restore or remove it" },
};

int edge_save_origin_edits(void)
{
	return err_pass(saved_state_commit(&edits_state));
}

static bool addresses_encode(void *arg, struct buf *out)
{
	const struct edge_env *env = arg;

	return encode_saved_json(dns_cache_to_json(env->origins, false), out);
}

/* The old process of a binary upgrade has passed on newer ones. */
static int addresses_decode(void *arg, struct span bytes)
{
	struct edge_env *env = arg;

	return env->origins ? 0
			    : err_pass(dns_cache_parse(bytes, addresses_state.path, &env->origins));
}

static struct saved_state addresses_state = {
	.name = "addresses.json",
	.place = SAVED_IN_STATE,
	.file = &state_json_cache,
	.max_bytes = MAX_FILE_BYTES,
	.encode = addresses_encode,
	.decode = addresses_decode,
	.unread = { LOG_LEVEL_ERROR, "saved.wrong",
		    "the state file is unusable and is ignored; restore or remove it" },
	.unsaved = { LOG_LEVEL_ERROR, "origins.remember", "cannot save the state of origins" },
};

/* Also saves an empty list, so that a restart does not bring a removed address back. The hash keeps
 * a change of health from encoding all addresses. */
void edge_save_addresses(struct edge_control *control)
{
	uint64_t hash = dns_cache_hash(control->env.origins);

	if (hash != control->addresses_hash)
		saved_state_changed(&addresses_state);
	control->addresses_hash = hash;
}

void edge_save_for_successor(const struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(json_drop) json_t *root = dns_cache_to_json(control->env.origins, true);

	if (saved_path(SAVED_BESIDE_SOCKET, "origins", path) < 0)
		return;
	int r = state_file_save_json(&state_json_message, path, root);
	if (r < 0)
		LOG_ERROR("origins.remember", kv_str("file", path), kv_err(r));
}

static int inherit_origins(struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	if (!control->daemon.predecessor || saved_path(SAVED_BESIDE_SOCKET, "origins", path) < 0 ||
	    state_file_load(&state_json_message, path, &text) < 0)
		return 0;
	(void)state_file_remove(&state_json_message, path); /* valid only for this upgrade */
	return err_pass(dns_cache_parse(buf_span(&text), path, &control->env.origins));
}

int edge_restore_origins(struct edge_control *control)
{
	int r = origin_edits_new(&control->edits);

	if (r == 0)
		r = inherit_origins(control);
	if (r < 0)
		return err_pass(r);
	if (saved_state_open(&edits_state, control->edits) == -ENOMEM)
		return err_new(-ENOMEM);
	(void)saved_state_open(&addresses_state, &control->env);
	if (control->env.origins && dns_cache_hash(control->env.origins))
		control->addresses_hash = UINT64_MAX; /* the first view replaces the file */
	return 0;
}

void edge_close_saved_origins(void)
{
	saved_state_close(&edits_state);
	saved_state_close(&addresses_state);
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

static bool read_saved_sticky_key(struct buf *key)
{
	char path[SMALL_FILE_PATH_MAX];

	if (saved_path(SAVED_ANYWHERE, "sticky.key", path) < 0)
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
		       (edge->state_directory && read_saved_sticky_key(&key)) ||
		       read_machine_id(&key) ||
		       (!edge->state_directory && read_saved_sticky_key(&key));
	int r = has_key ? crypto_sha256(buf_span(&key), control->secret)
			: crypto_random(control->secret, sizeof(control->secret));
	control->has_secret = r == 0;
	return err_pass(r);
}
