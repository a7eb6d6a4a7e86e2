/* SPDX-License-Identifier: Apache-2.0
 *
 * issuer_transfer: the CA's signature authenticates a key, so its sender needs no trust.
 */
#include "daemon/join/issuer_transfer.h"

#include <stdio.h>

#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/signed_bytes.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

enum { PULL_RETRY_MS = 1000 };

static const char issuer_request_domain[] = "meridian issuer request 1";

static int check_issuer_usable(const struct feature_env *env, const struct issuer_key *issuer,
			       char *reterr)
{
	const struct view *view = *env->view;

	if (member_ids_contain(view->evicted, &view->self)) {
		snprintf(reterr, IDENTITY_ERROR_MAX, "this GTM was evicted; use another");
		return err_new(-EACCES);
	}
	if (member_ids_contain(view->evicted, &issuer->id) ||
	    retirement_find(&view->retirement, &issuer->id)) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "the issuer key was evicted or retired, and the new one has not arrived; "
			 "repeat meridianctl cluster evict");
		return err_new(-EKEYREVOKED);
	}
	return err_pass(
		issuer_key_check(issuer, cluster_ca_public(*env->cluster), SPAN_NONE, reterr));
}

int issuer_transfer_load(const struct feature_env *env, struct issuer_key *ret_issuer, char *reterr)
{
	int r = issuer_key_load(env->cluster_conf->identity, ret_issuer, reterr);

	return err_pass(r < 0 ? r : check_issuer_usable(env, ret_issuer, reterr));
}

static bool needs_new_issuer(const struct feature_env *env)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer = { .not_after_s = 0 };
	char error[IDENTITY_ERROR_MAX];

	return *env->cluster && *env->view &&
	       issuer_transfer_load(env, &issuer, error) == -EKEYREVOKED;
}

static int install_issuer(const struct feature_env *env, struct span text, char *reterr)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer = { .not_after_s = 0 };
	char path[SMALL_FILE_PATH_MAX];
	int r = issuer_key_parse(text, &issuer, reterr);

	if (r < 0 || !needs_new_issuer(env))
		return err_pass(r);
	r = check_issuer_usable(env, &issuer, reterr);
	if (r < 0)
		return err_pass(r);
	r = small_file_path(env->cluster_conf->identity, ISSUER_KEY_FILE, path);
	if (r == 0)
		r = state_file_save(&state_plain, path, text);
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "cannot save " ISSUER_KEY_FILE ": %s",
			 err_text(r));
	else
		LOG_INFO("cluster.issuer_replaced", kv_str("id", member_id_text(&issuer.id).at));
	return err_pass(r);
}

/* ---- from meridianctl ---- */

int issuer_transfer_request(const struct issuer_transfer *transfer, struct buf *out)
{
	const struct cluster *cluster = *transfer->env->cluster;
	uint8_t body[CRYPTO_KEY_BYTES + CERTIFICATE_MAX_BYTES];
	size_t len = CRYPTO_KEY_BYTES + cluster_certificate_copy(cluster, body + CRYPTO_KEY_BYTES);

	memcpy(body, transfer->public_key, CRYPTO_KEY_BYTES);
	return err_pass(signed_bytes_pack(cluster_member_key(cluster), issuer_request_domain,
					  span_of(body, len), out));
}

const uint8_t *issuer_transfer_check_request(const struct verify_key *ca, struct span request,
					     int64_t wall_s, struct certificate *ret_gtm)
{
	const struct span certificate =
		span_from(request, CRYPTO_SIGNATURE_BYTES + CRYPTO_KEY_BYTES);
	struct span body;

	if (certificate_check(ca, certificate, wall_s, ret_gtm) != CERTIFICATE_OK ||
	    !(ret_gtm->roles & ROLE_GTM) ||
	    !signed_bytes_open(ret_gtm->public_key, issuer_request_domain, request, &body))
		return NULL;
	return body.at;
}

static void receive_issuer(const struct issuer_transfer *transfer, struct admin_request *request)
{
	char error[IDENTITY_ERROR_MAX] = "the key is not encrypted for this process; try again";
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, KEY_FILE_MAX_BYTES);
	if (!sealed_box_open(request->body, transfer->private_key, &text) ||
	    install_issuer(transfer->env, buf_span(&text), error) < 0)
		admin_fail(request, 422, error);
	else
		admin_reply_json(request, json_object());
}

/* ---- between GTMs ---- */

/* A GTM that has missed an eviction could pass the key on to the evicted GTM. */
static void send_issuer(const struct feature_env *env, struct admin_request *request)
{
	char error[IDENTITY_ERROR_MAX] = "the GTMs have different eviction lists; try again";
	CLEANUP(issuer_key_wipe) struct issuer_key issuer = { .not_after_s = 0 };
	CLEANUP(secret_buf_fini) struct buf text;
	uint8_t hash[CRYPTO_HASH_BYTES];

	buf_init(&text, KEY_FILE_MAX_BYTES);
	if (!secret_transfer_accept(request, &(struct secret_audience){ .roles = ROLE_GTM }))
		return;
	if (crypto_sha256((*env->view)->signed_evictions, hash) < 0 ||
	    !span_eq(secret_transfer_args(request), span_of(hash, sizeof(hash))) ||
	    issuer_transfer_load(env, &issuer, error) < 0) {
		admin_fail(request, 503, error);
		return;
	}
	issuer_key_print(&issuer, &text);
	secret_transfer_reply(request, buf_span(&text));
}

static void serve_issuer(struct admin_request *request, void *arg)
{
	const struct issuer_transfer *transfer = arg;

	if (!*transfer->env->cluster || !*transfer->env->view)
		admin_fail(request, 503, "this member is starting; try again");
	else if (request->method == ADMIN_PUT)
		receive_issuer(transfer, request);
	else
		send_issuer(transfer->env, request);
}

/* The timer retries, and a lasting failure is listed as a problem. */
static void on_issuer_pulled(const struct rpc_response *response, void *arg)
{
	const struct issuer_transfer *transfer = arg;
	char error[IDENTITY_ERROR_MAX];

	if (response->status == 200)
		(void)install_issuer(transfer->env, response->body, error);
}

static void on_issuer_timer(void *arg)
{
	struct issuer_transfer *transfer = arg;
	const struct feature_env *env = transfer->env;
	const struct view *view = *env->view;
	uint8_t hash[CRYPTO_HASH_BYTES];

	if (!needs_new_issuer(env))
		return;
	loop_timer_set(&transfer->timer, mono_add_ms(loop_now(env->loop), PULL_RETRY_MS));
	for (size_t i = 0; i < view->n_members && !transfer->pull.call; i++) {
		const struct view_member *gtm = &view->members[transfer->turn++ % view->n_members];
		const struct rpc_request request = { .at = gtm->name,
						     .target = ISSUER_TRANSFER_PATH,
						     .body = span_of(hash, sizeof(hash)) };

		if ((gtm->roles & ROLE_GTM) && member_is_known_live(gtm) &&
		    !member_id_equal(&gtm->id, &view->self) &&
		    crypto_sha256(view->signed_evictions, hash) == 0)
			(void)secret_transfer_start(&transfer->pull, env->rpc, &request,
						    on_issuer_pulled, transfer);
	}
}

void issuer_transfer_view_changed(struct issuer_transfer *transfer)
{
	if (!transfer->env)
		return;
	const struct view *view = *transfer->env->view;
	size_t n_bytes = view->eviction_list.len + view->retirement.keys.len;

	if (n_bytes != transfer->n_barred_bytes)
		loop_timer_set(&transfer->timer, loop_now(transfer->env->loop));
	transfer->n_barred_bytes = n_bytes;
}

int issuer_transfer_open(struct issuer_transfer *transfer, const struct feature_env *env)
{
	*transfer = (struct issuer_transfer){ .env = env };
	loop_timer_init(&transfer->timer, env->loop, on_issuer_timer, transfer);
	int r = x25519_generate(transfer->private_key, transfer->public_key);
	if (r < 0)
		return err_pass(r);
	admin_route_add(env->admin, ISSUER_TRANSFER_PATH, ADMIN_POST | ADMIN_PUT, serve_issuer,
			transfer, "");
	/* An edge may relay a PUT. */
	admin_route_share(env->admin, ISSUER_TRANSFER_PATH, ROLE_EDGE | ROLE_GTM);
	return 0;
}

void issuer_transfer_close(struct issuer_transfer *transfer)
{
	if (!transfer->env)
		return;
	loop_timer_stop(&transfer->timer);
	secret_transfer_cancel(&transfer->pull);
	crypto_wipe(transfer, sizeof(*transfer));
}
