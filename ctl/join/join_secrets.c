/* SPDX-License-Identifier: Apache-2.0
 *
 * join_secrets: fetches the host's secrets before its daemon starts, because some settings take
 * effect only at a start. The GTM relays each one from a holder, and cannot read it.
 */
#include <time.h>

#include "cluster/identity/key_file_format.h"
#include "cluster/identity/transfer_key.h"
#include "core/base/error.h"
#include "core/conf/secret_store.h"
#include "ctl/join/join.h"
#include "daemon/rollout/secret_fetch.h"

enum { MAX_HOLDERS_ASKED = 32, STATUS_NO_HOLDER = 410, GIVE_UP_MS = 30000 };
/* The GTM or a holder may be restarting. A daemon that starts without a secret lacks the settings
 * that need a restart, such as its disk cache. */
enum { AWAIT_HOLDER_MS = 10000, AWAIT_STEP_S = 1 };

struct secret_download {
	struct join *join;
	uint8_t private_key[CRYPTO_KEY_BYTES];
	char signed_key[2 * TRANSFER_KEY_MAX_BYTES + 1];
	unsigned turn; /* selects the holder */
	mono_t progress_at;
};

static bool make_download_key(struct secret_download *download)
{
	struct keyring keyring = { .revision = 0 };
	char error[IDENTITY_ERROR_MAX];
	CLEANUP(buf_fini) struct buf signed_key;
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct identity *identity = NULL;

	buf_init(&signed_key, TRANSFER_KEY_MAX_BYTES);
	memcpy(keyring.cluster_public, download->join->token.ca_public, CRYPTO_KEY_BYTES);
	bool is_made = identity_open(download->join->identity, &keyring, time(NULL), &identity,
				     error) == 0 &&
		       x25519_generate(download->private_key, public_key) == 0 &&
		       transfer_key_sign(public_key, identity->key, identity_certificate(identity),
					 &signed_key) == 0;
	identity_close(identity);
	hex_write(buf_span(&signed_key), download->signed_key);
	return is_made;
}

/* Errors: -EAGAIN (try another holder), -ENOKEY (there is none), -EHOSTUNREACH (the GTM), those of
 * the disk. */
static int download_secret(const struct secret_download *download, const struct secret_ref *ref)
{
	CLEANUP(secret_buf_fini) struct buf salted, line;
	struct api_response answer;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	buf_init(&line, SECRET_REF_MAX_BYTES);
	secret_ref_print(ref, &line);
	CLEANUP(json_drop)
	json_t *body = json_pack("{s:s, s:s, s:I}", "secret_ref", buf_text(&line), "transfer_key",
				 download->signed_key, "turn", (json_int_t)download->turn);
	join_post(download->join, body, true, &answer);
	CLEANUP(json_drop) json_t *box = answer.json;
	if (answer.r < 0 && !answer.status)
		return err_new(-EHOSTUNREACH);
	if (answer.r < 0 ||
	    !sealed_box_open(span_of(json_string_value(box), json_string_length(box)),
			     download->private_key, &salted) ||
	    !secret_ref_matches(ref, buf_span(&salted)))
		return err_new(answer.status == STATUS_NO_HOLDER ? -ENOKEY : -EAGAIN);
	return err_pass(secret_store_add(download->join->state_dir, ref, buf_span(&salted)));
}

static void download_from_any_holder(struct secret_download *download, const struct secret_ref *ref)
{
	int r = -EAGAIN;

	for (int i = 0; r == -EAGAIN && i < MAX_HOLDERS_ASKED &&
			mono_diff_ms(mono_read(), download->progress_at) < GIVE_UP_MS;
	     i++) {
		r = download_secret(download, ref);
		int64_t waited_ms = mono_diff_ms(mono_read(), download->progress_at);

		if (r == -EHOSTUNREACH || (r == -ENOKEY && waited_ms < AWAIT_HOLDER_MS)) {
			nanosleep(&(struct timespec){ .tv_sec = AWAIT_STEP_S }, NULL);
			r = -EAGAIN;
		}
		download->turn += r == -EAGAIN;
	}
	if (r == 0)
		download->progress_at = mono_read();
	else
		command_warn(download->join->ctl,
			     "warning: cannot get the secret %s: %s; the daemon keeps trying",
			     ref->name,
			     r == -EAGAIN || r == -ENOKEY ? "no reachable member holds it"
							  : err_text(r));
}

int join_secrets_fetch(struct join *join)
{
	struct secret_download download = { .join = join, .progress_at = mono_read() };
	char dir[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf refs;
	struct secret_ref ref;

	buf_init(&refs, SIZE_MAX);
	if (small_file_path(join->state_dir, "rollout/current", dir) == 0)
		secret_store_list_refs(dir, &refs);
	if (refs.failed || (refs.len && !make_download_key(&download)))
		return command_fail(join->ctl, COMMAND_FAILED,
				    "cannot use the files in %s; check the clock and the disk",
				    join->state_dir);
	(void)crypto_random(&download.turn, sizeof(download.turn));
	for (struct span rest = buf_span(&refs); secret_ref_parse(&rest, &ref);) {
		if (secret_is_for(&ref, join->token.role, join->region) &&
		    !secret_store_has(join->state_dir, &ref))
			download_from_any_holder(&download, &ref);
	}
	crypto_wipe(download.private_key, sizeof(download.private_key));
	return COMMAND_OK;
}
