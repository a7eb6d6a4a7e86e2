/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_client: a GTM relays the requests and supplies the list of members, so a value is
 * encrypted only for a key whose certificate shows the secret's role and region.
 */
#include "ctl/secret/secret_client.h"

#include <time.h>

#include "cluster/identity/transfer_key.h"
#include "ctl/lib/secret_pull.h"
#include "daemon/rollout/secret_fetch.h"

enum { FIRST_HOLDERS = 3 };

bool secret_client_may_hold(const json_t *member, const struct secret_ref *ref)
{
	return flag_at(member, "live") && flag_at(member, "managed") &&
	       secret_is_for(ref, secret_ref_roles_parse(string_at(member, "role")),
			     string_at(member, "region"));
}

static bool deliver_to_member(struct ctl *ctl, struct api_request req, const struct secret_ref *ref,
			      struct span salted, struct api_response *ret_answer)
{
	CLEANUP(buf_fini) struct buf body;
	struct transfer_key key;

	buf_init(&body, SIZE_MAX);
	req.wants_text = true;
	ctl->send(&ctl->api, &req, ret_answer);
	CLEANUP(json_drop) json_t *text = TAKE(ret_answer->json);
	if (ret_answer->r < 0) { /* again, for the text of the error */
		req.wants_text = false;
		if (ret_answer->r != -EHOSTUNREACH)
			ctl->send(&ctl->api, &req, ret_answer);
		json_decref(TAKE(ret_answer->json));
		return false;
	}
	secret_ref_print(ref, &body);
	if (!transfer_key_open(ctl->api.signer->ca_public,
			       span_of(json_string_value(text), json_string_length(text)),
			       time(NULL), &key) ||
	    strcmp(key.owner.name, req.at) != 0 ||
	    !secret_is_for(ref, key.owner.roles, key.owner.region) ||
	    sealed_box_seal(salted, key.public_key, &body) < 0) {
		ret_answer->r = -EIO;
		snprintf(ret_answer->error, sizeof(ret_answer->error),
			 "%.63s did not present a valid certificate for its role and region",
			 req.at);
		return false;
	}
	req.method = "PUT";
	req.body = buf_span(&body);
	req.wants_text = false;
	ctl->send(&ctl->api, &req, ret_answer);
	json_decref(TAKE(ret_answer->json));
	return ret_answer->r == 0;
}

int secret_client_deliver(struct ctl *ctl, const json_t *members, const struct secret_ref *ref,
			  struct span salted)
{
	struct api_request req = { .path = "/secrets/inbox" };
	struct api_response answer = { .r = 0 };
	size_t n_holders = 0;

	if (!command_operator_key(ctl))
		return COMMAND_FORBIDDEN;
	JSON_EACH (member, members) {
		if (n_holders < FIRST_HOLDERS && secret_client_may_hold(member, ref)) {
			req.at = string_at(member, "name");
			n_holders += deliver_to_member(ctl, req, ref, salted, &answer);
		}
	}
	if (n_holders)
		return COMMAND_OK;
	if (answer.r < 0)
		return command_failure(ctl, &req, &answer);
	command_warn(
		ctl,
		"no live member with the role %s%s%s can hold the secret %s; join or start one, "
		"and repeat this command",
		secret_ref_roles_text(ref->roles), ref->regions[0] ? " in " : "", ref->regions,
		ref->name);
	return COMMAND_UNREACHABLE;
}

bool secret_client_fetch(struct ctl *ctl, const json_t *members, const struct secret_ref *ref,
			 struct buf *salted)
{
	CLEANUP(buf_fini) struct buf args;
	struct api_response answer;

	buf_init(&args, SIZE_MAX);
	secret_ref_print(ref, &args);
	JSON_EACH (member, members) {
		const struct api_request req = { .path = SECRET_VALUE_ROUTE,
						 .at = string_at(member, "name"),
						 .body = buf_span(&args) };

		buf_reset(salted);
		if (secret_client_may_hold(member, ref) &&
		    secret_pull(ctl, &req, salted, &answer) &&
		    secret_ref_matches(ref, buf_span(salted)))
			return true;
	}
	return false;
}
