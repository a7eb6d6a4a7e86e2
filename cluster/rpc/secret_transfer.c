/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_transfer: the caller's role and region come from its certificate.
 */
#include "cluster/rpc/secret_transfer.h"

#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/obj.h"

bool secret_audience_has(const struct secret_audience *audience, unsigned roles, const char *region)
{
	const struct span regions = span_str(audience->regions);
	bool has_region = regions.len == 0 || span_list_has(regions, span_str(region));

	return has_region && (audience->roles & roles);
}

struct span secret_transfer_args(const struct admin_request *request)
{
	return request->body.len > CRYPTO_KEY_BYTES ? span_from(request->body, CRYPTO_KEY_BYTES)
						    : SPAN_NONE;
}

bool secret_transfer_accept(struct admin_request *request, const struct secret_audience *audience)
{
	const struct admin_caller *caller = &request->caller;
	bool is_holder =
		caller->member && secret_audience_has(audience, caller->roles, caller->region);

	request->skips_audit = is_holder && !caller->operator_name;
	if (!is_holder && !caller->operator_name && !caller->is_at_socket) {
		admin_fail(request, 403,
			   "a secret goes only to members of its role and regions, or to an "
			   "operator key");
		return false;
	}
	if (request->body.len < CRYPTO_KEY_BYTES) {
		admin_fail(request, 400, "the body must start with an X25519 public key");
		return false;
	}
	return true;
}

void secret_transfer_reply(struct admin_request *request, struct span secret)
{
	MUST(request->body.len >= CRYPTO_KEY_BYTES);
	if (sealed_box_seal(secret, request->body.at, request->out) < 0)
		admin_fail(request, 400, "cannot encrypt for this public key");
	else
		request->content_type = "application/octet-stream";
}

static void on_secret_response(const struct rpc_response *response, void *arg)
{
	struct secret_transfer *transfer = arg;
	struct rpc_response result = *response;
	CLEANUP(secret_buf_fini) struct buf secret;

	buf_init(&secret, response->body.len);
	if (response->status == 200) {
		if (sealed_box_open(response->body, transfer->private_key, &secret))
			result.body = buf_span(&secret);
		else
			result = (struct rpc_response){
				.status = 502,
				.body = SPAN_LIT(
					"{\"error\":\"the response cannot be decrypted\"}"),
				.is_json = true,
			};
	}
	transfer->call = NULL;
	secret_transfer_cancel(transfer);
	transfer->fn(&result, transfer->arg);
}

int secret_transfer_start(struct secret_transfer *transfer, struct rpc *rpc,
			  const struct rpc_request *request, rpc_fn fn, void *arg)
{
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct rpc_request post = *request;
	CLEANUP(buf_fini) struct buf body;

	MUST(!transfer->call);
	buf_init(&body, sizeof(public_key) + request->body.len);
	int r = x25519_generate(transfer->private_key, public_key);
	if (r < 0)
		return err_pass(r);
	buf_add(&body, span_of(public_key, sizeof(public_key)));
	buf_add(&body, request->body);
	if (body.failed)
		return err_new(-ENOMEM);
	post.method = ADMIN_POST;
	post.body = buf_span(&body);
	transfer->fn = fn;
	transfer->arg = arg;
	return err_pass(rpc_call_start(rpc, &post, on_secret_response, transfer, &transfer->call));
}

void secret_transfer_cancel(struct secret_transfer *transfer)
{
	rpc_call_cancel(TAKE(transfer->call));
	crypto_wipe(transfer->private_key, sizeof(transfer->private_key));
}
