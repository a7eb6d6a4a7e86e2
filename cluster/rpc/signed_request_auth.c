/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_request_auth: nonces are overwritten in order, not by age. A request no newer than an
 * overwritten one is refused, so neither a burst nor a clock that steps back permits a replay.
 */
#include "cluster/rpc/signed_request_auth.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"

_Static_assert((int)OPERATOR_CERT_MAX_BYTES <= (int)SIGNATURE_KEY_ID_MAX_BYTES, "it is the keyid");
_Static_assert((int)CERTIFICATE_NAME_MAX == (int)ADMIN_OPERATOR_MAX, "the name is copied whole");
_Static_assert(sizeof((struct admin_key){ 0 }.id) == MEMBER_ID_BYTES, "so is the ID");

int operator_auth_init(struct operator_auth *auth, const char *member)
{
	uint8_t instance[16];
	char text[2 * sizeof(instance) + 1];
	int r = crypto_random(instance, sizeof(instance));

	if (r < 0)
		return err_pass(r);
	hex_write(span_of(instance, sizeof(instance)), text);
	snprintf(auth->recipient, sizeof(auth->recipient), "%.63s/%s", member, text);
	auth->member = member;
	return 0;
}

static void note_operator_use(struct operator_auth *auth, const struct operator_cert *cert,
			      int64_t wall_s)
{
	struct operator_use *use = &auth->uses[0];

	for (size_t i = 1; i < OPERATOR_MAX_USES && strcmp(use->cert.name, cert->name) != 0; i++) {
		if (auth->uses[i].used_s < use->used_s ||
		    strcmp(auth->uses[i].cert.name, cert->name) == 0)
			use = &auth->uses[i];
	}
	if (strcmp(use->cert.name, cert->name) != 0 || cert->not_after_s < use->cert.not_after_s)
		use->renewed_s = 0;
	else if (cert->not_after_s > use->cert.not_after_s)
		use->renewed_s = wall_s;
	use->cert = *cert;
	use->used_s = wall_s;
}

/* Returns NULL, or why the request is not from a current operator. */
static const char *authenticate_operator(struct operator_auth *auth,
					 const struct operator_trust *trust,
					 const struct admin_request *request,
					 struct request_signature *signature,
					 struct operator_cert *cert)
{
	const struct signed_request signed_part = { admin_method_name(request->method),
						    request->target, request->body,
						    request->caller.signature.recipient };

	if (!request_signature_parse(&request->caller.signature, signature))
		return "the signature headers are malformed; see the admin API reference";
	enum certificate_outcome outcome = operator_cert_check(
		trust->ca_public, span_of(signature->key_id, signature->key_id_len), trust->wall_s,
		cert);
	if (outcome != CERTIFICATE_OK && outcome != CERTIFICATE_EXPIRED)
		return "the operator key belongs to another cluster; check --operator-key or "
		       "MERIDIAN_OPERATOR_KEY, and the address";
	if (!request_signature_verify(signature, &signed_part, cert->public_key))
		return "the signature does not match the request, which was altered in transit";
	if (!member_ids_contain(trust->evicted, &cert->id) &&
	    llabs(signature->created_s - trust->wall_s) <= OPERATOR_MAX_SKEW_S)
		note_operator_use(auth, cert, trust->wall_s);
	if (outcome == CERTIFICATE_EXPIRED)
		return "the operator key has expired; create a key with meridianctl cluster "
		       "operator";
	if (member_ids_contain(trust->evicted, &cert->id))
		return "the operator key is evicted; create a key with meridianctl cluster "
		       "operator";
	return NULL;
}

/* Returns NULL, or why the nonce cannot be used. */
static const char *consume_operator_nonce(struct operator_auth *auth,
					  const struct request_signature *signature)
{
	struct used_nonce *slot = &auth->nonces[auth->n_accepted % OPERATOR_MAX_NONCES];

	for (size_t i = 0; i < MIN(auth->n_accepted, (uint64_t)OPERATOR_MAX_NONCES); i++) {
		if (memcmp(auth->nonces[i].bytes, signature->nonce, SIGNATURE_NONCE_BYTES) == 0)
			return "it is a replay of a request that was already served";
	}
	if (signature->created_s <= auth->forgotten_s)
		return "too many newer signed requests have arrived to rule out a replay; check "
		       "the "
		       "clocks, and try again";
	auth->forgotten_s = MAX(auth->forgotten_s, slot->created_s);
	memcpy(slot->bytes, signature->nonce, SIGNATURE_NONCE_BYTES);
	slot->created_s = signature->created_s;
	auth->n_accepted++;
	return NULL;
}

void operator_auth_check(struct operator_auth *auth, const struct operator_trust *trust,
			 const struct admin_request *request, bool is_recipient,
			 struct admin_verdict *ret_verdict)
{
	struct request_signature signature = { .created_s = 0 };
	struct operator_cert cert = { .not_after_s = 0 };
	const char *problem = authenticate_operator(auth, trust, request, &signature, &cert);
	long long ahead_s = signature.created_s - trust->wall_s;
	char skew[160];

	*ret_verdict = (struct admin_verdict){ .recipient = NULL };
	if (!problem && llabs(ahead_s) > OPERATOR_MAX_SKEW_S) {
		snprintf(skew, sizeof(skew),
			 "clock skew: it was signed %lld s %s the member's time, and the limit is "
			 "%d s; check NTP on both hosts",
			 llabs(ahead_s), ahead_s > 0 ? "after" : "before", OPERATOR_MAX_SKEW_S);
		problem = skew;
	}
	if (!problem && is_recipient) {
		if (strcmp(request->caller.signature.recipient, auth->recipient) == 0) {
			problem = consume_operator_nonce(auth, &signature);
		} else {
			problem = "it is signed for another member, or for this one before a "
				  "restart; run the command again";
			ret_verdict->recipient = auth->recipient;
		}
	}
	if (problem) {
		snprintf(ret_verdict->problem, sizeof(ret_verdict->problem),
			 "%.63s refuses the signed request: %.200s", auth->member, problem);
		return;
	}
	memcpy(ret_verdict->operator_name, cert.name, sizeof(cert.name));
	memcpy(ret_verdict->scopes, cert.scopes, sizeof(cert.scopes));
	memcpy(ret_verdict->key.id, cert.id.bytes, sizeof(cert.id.bytes));
	ret_verdict->key.not_after_s = cert.not_after_s;
}
