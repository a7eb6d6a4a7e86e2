/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_copies: a copy is a sealed box in the file SECRET_COPY_DIR/ID.KEY. The box's private key
 * is a hash of the operator's signature of a constant, which nobody else can compute.
 */
#include "ctl/rollout/secret_copies.h"

#include "cluster/identity/key_file_format.h"
#include "cluster/identity/signed_bytes.h"
#include "core/base/sealed_box.h"
#include "core/base/small_file.h"
#include "ctl/secret/secret_client.h"

enum { MAX_COPIES = 4, MAX_HOLDERS_ASKED = 5, KEY_ID_BYTES = 8 };
enum { COPY_PATH_BYTES = 96, FILE_OVERHEAD_BYTES = COPY_PATH_BYTES + 16 };

struct copier {
	struct ctl *ctl;
	const json_t *members;
	const struct bundle *head;
	json_t *listings; /* each member's secrets, by its name; null: it did not answer */
	uint8_t private_key[CRYPTO_KEY_BYTES], public_key[CRYPTO_KEY_BYTES];
	char key_id[2 * KEY_ID_BYTES + 1];
	/* Of the new bundle: */
	struct buf files; /* an array of struct bundle_file */
	size_t n_bytes;
	struct arena arena;
};

/* Call copier_fini() in either case. */
static bool copier_init(struct copier *copier, struct rollout_client *client,
			const struct bundle *head)
{
	static const uint8_t base_point[CRYPTO_KEY_BYTES] = { 9 }; /* RFC 7748 */
	CLEANUP(secret_buf_fini) struct buf signature;

	*copier = (struct copier){ .ctl = client->ctl,
				   .members = json_object_get(client->state, "members"),
				   .head = head,
				   .listings = json_object() };
	buf_init(&copier->files, SIZE_MAX);
	arena_init(&copier->arena, SIZE_MAX);
	buf_init(&signature, SIZE_MAX);
	if (signed_bytes_pack(client->ctl->api.signer->key, "meridian secret copy key 1",
			      SPAN_LIT("x25519"), &signature) < 0 ||
	    crypto_sha256(buf_span(&signature), copier->private_key) < 0 ||
	    x25519_derive(copier->private_key, base_point, copier->public_key) < 0)
		return false;
	hex_write(span_of(copier->public_key, KEY_ID_BYTES), copier->key_id);
	return true;
}

static void copier_fini(struct copier *copier)
{
	crypto_wipe(copier->private_key, sizeof(copier->private_key));
	json_decref(copier->listings);
	buf_fini(&copier->files);
	arena_fini(&copier->arena);
}

/* An empty `key_id` gives the prefix of all the secret's copies. Returns `ret_path`. */
static const char *secret_copy_path(const struct secret_ref *ref, const char *key_id,
				    char ret_path[COPY_PATH_BYTES])
{
	snprintf(ret_path, COPY_PATH_BYTES, SECRET_COPY_DIR "/%s.%s", ref->id, key_id);
	return ret_path;
}

static const struct bundle_file *find_own_copy(const struct copier *copier,
					       const struct secret_ref *ref)
{
	char path[COPY_PATH_BYTES];

	return bundle_find(copier->head, secret_copy_path(ref, copier->key_id, path));
}

/* A key file needs no copy, because the configuration directory has it. */
static bool read_named_secret(const struct bundle_file *file, struct secret_ref *ret_ref)
{
	return secret_ref_of_file(file->path, file->content, ret_ref) &&
	       !secret_ref_is_file(ret_ref);
}

/* Returns a member that holds a secret of the head. Without one, sets whether a member lacks it. */
static json_t *find_secret_holder(struct copier *copier, const struct secret_ref *ref,
				  bool *ret_is_lacking)
{
	size_t n_asked = 0;

	*ret_is_lacking = false;
	JSON_EACH (member, copier->members) {
		const struct api_request req = { .path = "/secrets",
						 .at = string_at(member, "name") };

		if (!secret_client_may_hold(member, ref) || n_asked++ >= MAX_HOLDERS_ASKED)
			continue;
		if (!json_object_get(copier->listings, req.at))
			json_object_set_new(copier->listings, req.at,
					    command_try_get(copier->ctl, req) ?: json_null());
		const json_t *listing = json_object_get(copier->listings, req.at);

		JSON_EACH (secret, json_object_get(listing, "secrets")) {
			if (!has_text(secret, "version", ref->id))
				continue;
			if (flag_at(secret, "held"))
				return member;
			*ret_is_lacking = true;
		}
	}
	return NULL;
}

/* ---- delivering ---- */

static void deliver_secret_copy(struct copier *copier, const struct secret_ref *ref)
{
	const struct bundle_file *copy = find_own_copy(copier, ref);
	CLEANUP(secret_buf_fini) struct buf salted;
	bool is_lacking;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	if (find_secret_holder(copier, ref, &is_lacking) || !is_lacking)
		return;
	if (!copy || !sealed_box_open(copy->content, copier->private_key, &salted) ||
	    !secret_ref_matches(ref, buf_span(&salted)))
		command_warn(
			copier->ctl,
			"warning: members lack the secret %s, and this operator key has no "
			"copy of it; use the key that set it, or repeat meridianctl secret set",
			ref->name);
	else if (secret_client_deliver(copier->ctl, copier->members, ref, buf_span(&salted)) ==
		 COMMAND_OK)
		rollout_say(copier->ctl, "delivered the secret %s from its encrypted copy",
			    ref->name);
}

void secret_copies_deliver(struct rollout_client *client, const struct bundle *head)
{
	CLEANUP(copier_fini) struct copier copier;
	struct secret_ref ref;

	if (!copier_init(&copier, client, head))
		return;
	for (size_t i = 0; i < head->n_files; i++) {
		if (read_named_secret(&head->files[i], &ref))
			deliver_secret_copy(&copier, &ref);
	}
}

/* ---- making copies ---- */

static void add_secret_copy(struct copier *copier, const struct secret_ref *ref,
			    struct bundle_file copy)
{
	size_t n_bytes = copier->n_bytes + copy.content.len + FILE_OVERHEAD_BYTES;

	if (n_bytes > BUNDLE_MAX_BYTES || copier->files.len / sizeof(copy) >= BUNDLE_MAX_FILES) {
		command_warn(copier->ctl,
			     "warning: the bundle has no space for a copy of the secret %s; keep a "
			     "backup",
			     ref->name);
		return;
	}
	copier->n_bytes = n_bytes;
	buf_add(&copier->files, span_of(&copy, sizeof(copy)));
}

/* Returns how many of the head's copies it has kept. */
static size_t keep_secret_copies(struct copier *copier, const struct secret_ref *ref, size_t max)
{
	char prefix[COPY_PATH_BYTES];
	size_t len = strlen(secret_copy_path(ref, "", prefix)), n = 0;

	for (size_t i = 0; i < copier->head->n_files && n < max; i++) {
		if (strncmp(copier->head->files[i].path, prefix, len) != 0)
			continue;
		add_secret_copy(copier, ref, copier->head->files[i]);
		n++;
	}
	return n;
}

/* Only a key with the scope `admin` may read a secret from its holder. */
static bool fetch_secret_to_copy(struct copier *copier, const struct secret_ref *ref,
				 struct buf *salted)
{
	bool is_lacking;

	if (copier->ctl->api.signer->cert.scopes[0])
		return false;
	CLEANUP(json_drop)
	json_t *holders = json_pack("[O*]", find_secret_holder(copier, ref, &is_lacking));

	return secret_client_fetch(copier->ctl, holders, ref, salted);
}

/* False: the value is not available. */
static bool make_secret_copy(struct copier *copier, const struct secret_ref *ref, struct span given)
{
	CLEANUP(secret_buf_fini) struct buf fetched, box;
	char path[COPY_PATH_BYTES];

	buf_init(&fetched, SECRET_SALTED_MAX_BYTES);
	buf_init(&box, SIZE_MAX);
	bool is_given = secret_ref_matches(ref, given);
	if (!is_given && !fetch_secret_to_copy(copier, ref, &fetched))
		return false;
	int r = sealed_box_seal(is_given ? given : buf_span(&fetched), copier->public_key, &box);
	const struct bundle_file copy = {
		arena_copy_str(&copier->arena,
			       span_str(secret_copy_path(ref, copier->key_id, path))),
		arena_copy(&copier->arena, buf_span(&box)),
	};

	copier->files.failed |= r < 0 || !copy.path || !copy.content.len;
	add_secret_copy(copier, ref, copy);
	return true;
}

static bool has_files_of_head(const struct bundle *bundle, const struct bundle *head)
{
	size_t n = 0;

	for (size_t i = 0; i < head->n_files; i++) {
		const struct bundle_file *twin = bundle_find(bundle, head->files[i].path);

		if (secret_is_copy(head->files[i].path))
			continue;
		if (!twin || !span_eq(twin->content, head->files[i].content))
			return false;
		n++;
	}
	return n == bundle->n_files;
}

int secret_copies_add(struct rollout_client *client, const struct bundle *head, struct span salted,
		      bool force, struct buf *bytes)
{
	CLEANUP(copier_fini) struct copier copier;
	CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };
	char error[ROLLOUT_ERROR_MAX] = "cannot encrypt the copies of the secrets";
	struct secret_ref ref;

	if (!copier_init(&copier, client, head) ||
	    bundle_parse(buf_span(bytes), &bundle, error) < 0)
		return command_fail(client->ctl, COMMAND_FAILED, "%s", error);
	bool is_new = force || !has_files_of_head(&bundle, head);

	copier.n_bytes = bytes->len;
	buf_add(&copier.files, span_of(bundle.files, bundle.n_files * sizeof(*bundle.files)));
	for (size_t i = 0; i < bundle.n_files; i++) {
		if (!read_named_secret(&bundle.files[i], &ref))
			continue;
		bool has_made = is_new && !find_own_copy(&copier, &ref) &&
				make_secret_copy(&copier, &ref, salted);

		if (!keep_secret_copies(&copier, &ref, MAX_COPIES - has_made) && !is_new)
			(void)make_secret_copy(&copier, &ref, salted);
	}
	buf_reset(bytes);
	if (copier.files.failed ||
	    bundle_pack((void *)copier.files.at, copier.files.len / sizeof(*bundle.files), bytes,
			error) < 0)
		return command_fail(client->ctl, COMMAND_FAILED, "%s", error);
	return COMMAND_OK;
}
