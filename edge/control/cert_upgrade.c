/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_upgrade: the old process lists its valid certificates, by cert_set_names_id(), in a file
 * beside the upgrade socket. Without that file, the upgrade is not checked.
 */
#include "edge/control/cert_upgrade.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/state/saved_state.h"
#include "core/tls/tls_dates.h"

enum { MAX_FILE_BYTES = 64 << 20, ID_BYTES = 17 };

/* An object from the ID of each valid, or else each invalid, certificate to one of its names. */
static json_t *certs_by_validity(const struct edge_env *env, const struct edge_certs *certs,
				 bool is_valid)
{
	json_t *found = json_object();
	char id[ID_BYTES];

	for (size_t i = 0; i < certs->n_sets; i++) {
		const struct cert_set *set = certs->sets[i];

		for (size_t k = 0; set && k < cert_set_count(set); k++) {
			if (cert_set_is_current(set, k, loop_wall_s(env->loop)) != is_valid)
				continue;
			snprintf(id, sizeof(id), "%016" PRIx64, cert_set_names_id(set, k));
			json_set_span(
				found, id,
				span_str(tls_dates_of(cert_set_at(set, k), TLS_DATED_LEAF)->name));
		}
	}
	return found;
}

void cert_upgrade_offer(const struct edge_env *env, const struct edge_certs *certs)
{
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:o}", "valid", certs_by_validity(env, certs, true));
	char path[SMALL_FILE_PATH_MAX];

	if (json_object_size(json_object_get(root, "valid")) &&
	    saved_path(SAVED_BESIDE_SOCKET, "certificates", path) == 0)
		(void)state_file_save_json(&state_json_message, path, root);
}

int cert_upgrade_check(const struct edge_env *env, const struct edge_certs *certs)
{
	char path[SMALL_FILE_PATH_MAX], why[160];
	CLEANUP(buf_fini) struct buf text;
	const char *id;
	json_t *name;

	buf_init(&text, MAX_FILE_BYTES);
	if (!env->daemon->predecessor ||
	    saved_path(SAVED_BESIDE_SOCKET, "certificates", path) < 0 ||
	    state_file_load(&state_json_message, path, &text) < 0)
		return 0;
	(void)state_file_remove(&state_json_message, path); /* valid only for this upgrade */
	CLEANUP(json_drop)
	json_t *old = json_from(buf_span(&text), MAX_FILE_BYTES, why, sizeof(why));
	CLEANUP(json_drop) json_t *valid = certs_by_validity(env, certs, true);
	CLEANUP(json_drop) json_t *invalid = certs_by_validity(env, certs, false);

	json_object_foreach (invalid, id, name) {
		if (!json_object_get(json_object_get(old, "valid"), id) ||
		    json_object_get(valid, id))
			continue;
		LOG_ERROR("certificates.outdated", kv_str("name", json_string_value(name)),
			  kv_str("msg",
				 "this certificate's file has expired or is not valid yet, so the "
				 "old process keeps serving its valid one; replace the file"));
		return err_new(-EKEYREJECTED);
	}
	return 0;
}
