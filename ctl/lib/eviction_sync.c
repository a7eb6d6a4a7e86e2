/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_sync: the CA signs the lists, and their union only grows, so neither side needs to trust
 * the other.
 */
#include "ctl/lib/eviction_sync.h"

#include <libgen.h>

#include "cluster/identity/identity.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json_base64.h"
#include "core/base/small_file.h"

int eviction_merge_answer(struct evictions *lists, const struct verify_key *ca,
			  const json_t *answer)
{
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, API_MAX_BYTES);
	if (!json_base64_read(answer, "lists", &bytes))
		return EVICTIONS_KNOWN;
	return err_pass(evictions_merge(lists, ca, buf_span(&bytes)));
}

static void send_own_lists(struct ctl *ctl, const struct api_endpoint *endpoint,
			   const struct evictions *lists, const char *path)
{
	const struct api_request post = { .path = "/evictions",
					  .method = "POST",
					  .body = evictions_bytes(lists) };
	struct api_response answer;

	api_send(endpoint, &post, &answer);
	json_decref(answer.json);
	if (answer.r < 0)
		command_warn(ctl,
			     "warning: cannot send the evictions in %s, which the member lacks: %s",
			     path, answer.error);
}

static void exchange_lists(struct ctl *ctl, const struct api_endpoint *endpoint,
			   const struct verify_key *ca, struct evictions *own, const char *path)
{
	struct evictions theirs = { .n = 0 };
	bool may_send = !endpoint->signer->cert.scopes[0];
	struct api_response answer;

	api_send(endpoint, &(struct api_request){ .path = "/evictions" }, &answer);
	CLEANUP(json_drop) json_t *json = answer.json;

	if (answer.r < 0)
		return;
	int outcome = eviction_merge_answer(&theirs, ca, json);
	if (outcome != EVICTIONS_KNOWN && outcome != EVICTIONS_CHANGED)
		return;
	/* The directory may be read-only, as in a CI job, or shared with other users. */
	if (theirs.len && evictions_merge(own, ca, evictions_bytes(&theirs)) == EVICTIONS_CHANGED)
		(void)small_file_write(path, evictions_bytes(own), 0644);
	if (may_send && own->len &&
	    evictions_merge(&theirs, ca, evictions_bytes(own)) == EVICTIONS_CHANGED)
		send_own_lists(ctl, endpoint, own, path);
}

void eviction_sync(struct ctl *ctl, const struct api_endpoint *endpoint, const char *digest)
{
	char key_path[SMALL_FILE_PATH_MAX], path[SMALL_FILE_PATH_MAX];
	struct evictions own = { .n = 0 };
	struct verify_key *ca = NULL;

	if (!digest[0] || !endpoint->signer || !api_may_read(endpoint))
		return;
	if (endpoint->ca_dir) /* `cluster evict` merges the lists itself */
		return;
	snprintf(key_path, sizeof(key_path), "%s", endpoint->operator_key);
	const char *dir = dirname(key_path);

	/* A file that does not load may be that of another cluster. */
	if (evictions_load(&own, endpoint->signer->ca_public, dir) < 0)
		return;
	if (strtoull(digest, NULL, 16) == hash_fixed(evictions_bytes(&own), 0))
		return;
	if (small_file_path(dir, IDENTITY_EVICTIONS_FILE, path) == 0 &&
	    verify_key_new(endpoint->signer->ca_public, &ca) == 0)
		exchange_lists(ctl, endpoint, ca, &own, path);
	verify_key_free(ca);
}
