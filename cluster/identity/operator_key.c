/* SPDX-License-Identifier: Apache-2.0
 *
 * operator_key: the certificate has its own signature domain, so it never passes as a member's.
 * One with scopes has another, so it never passes as unrestricted on an older member.
 */
#include "cluster/identity/operator_key.h"

#include <stdio.h>
#include <time.h>

#include "cluster/identity/key_file_format.h"
#include "cluster/identity/pb_decode.h"
#include "cluster/identity/signed_bytes.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "proto/rollout.pb-c.h"

static const char operator_domain[] = "meridian operator 1";
static const char scoped_domain[] = "meridian scoped operator 1";

enum certificate_outcome operator_cert_check(const uint8_t ca_public[CRYPTO_KEY_BYTES],
					     struct span bytes, int64_t wall_s,
					     struct operator_cert *ret_cert)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;
	struct span packed;

	pb_decoder_init(&decoder, OPERATOR_CERT_MAX_BYTES);
	if (bytes.len > OPERATOR_CERT_MAX_BYTES)
		return CERTIFICATE_MALFORMED;
	bool is_scoped = !signed_bytes_open(ca_public, operator_domain, bytes, &packed);
	if (is_scoped && !signed_bytes_open(ca_public, scoped_domain, bytes, &packed))
		return CERTIFICATE_FORGED;
	const Meridian__OperatorBody *body =
		(void *)pb_unpack(&decoder, &meridian__operator_body__descriptor, packed);
	if (!body || body->public_key.len != CRYPTO_KEY_BYTES ||
	    !pb_read_text(body->name, ret_cert->name, sizeof(ret_cert->name)) ||
	    !pb_read_text(body->scopes, ret_cert->scopes, sizeof(ret_cert->scopes)) ||
	    is_scoped != (ret_cert->scopes[0] != '\0') ||
	    member_id_of(body->public_key.data, &ret_cert->id) < 0)
		return CERTIFICATE_MALFORMED;
	memcpy(ret_cert->public_key, body->public_key.data, CRYPTO_KEY_BYTES);
	ret_cert->not_after_s = body->not_after_s;
	return wall_s > body->not_after_s ? CERTIFICATE_EXPIRED : CERTIFICATE_OK;
}

/* Reads the name, scopes and expiry from `fields`, and sets its ID. */
static int issue_operator_cert(const struct sign_key *ca, const uint8_t seed[CRYPTO_KEY_BYTES],
			       struct operator_cert *fields, struct buf *cert)
{
	Meridian__OperatorBody body = MERIDIAN__OPERATOR_BODY__INIT;
	uint8_t public_key[CRYPTO_KEY_BYTES], packed[OPERATOR_CERT_MAX_BYTES];
	struct sign_key *key;
	int r = sign_key_new(seed, &key);

	if (r < 0)
		return err_pass(r);
	sign_key_public(key, public_key);
	sign_key_free(key);
	r = member_id_of(public_key, &fields->id);
	if (r < 0)
		return err_pass(r);
	body.public_key = pb_borrow(span_of(public_key, sizeof(public_key)));
	body.name = pb_borrow(span_str(fields->name));
	body.not_after_s = fields->not_after_s;
	body.has_scopes = fields->scopes[0] != '\0';
	body.scopes = pb_borrow(span_str(fields->scopes));
	size_t len = pb_pack(&body.base, packed, sizeof(packed));
	return err_pass(signed_bytes_pack(ca, body.has_scopes ? scoped_domain : operator_domain,
					  span_of(packed, len), cert));
}

int operator_key_generate(const struct sign_key *ca, const char *name, const char *scopes,
			  int64_t not_after_s, struct buf *text)
{
	struct key_file file;
	struct operator_cert fields = { .not_after_s = not_after_s };
	char id_text[2 * MEMBER_ID_BYTES + 1];
	CLEANUP(buf_fini) struct buf cert;

	buf_init(&cert, OPERATOR_CERT_MAX_BYTES);
	if (!certificate_name_ok(span_str(name)) || strlen(scopes) >= SCOPES_MAX)
		return err_new(-EINVAL);
	snprintf(fields.name, sizeof(fields.name), "%s", name);
	snprintf(fields.scopes, sizeof(fields.scopes), "%s", scopes);
	int r = sign_key_generate(file.seed);
	if (r == 0)
		r = issue_operator_cert(ca, file.seed, &fields, &cert);
	if (r == 0) {
		sign_key_public(ca, file.ca_public);
		memcpy(file.cert, cert.at, cert.len);
		file.cert_len = cert.len;
		hex_write(span_of(fields.id.bytes, MEMBER_ID_BYTES), id_text);
		buf_printf(text,
			   "# The Meridian operator key of %s, with the ID %s. Keep it secret.\n",
			   name, id_text);
		if (scopes[0])
			buf_printf(text, "# Its certificate limits it to: %s\n", scopes);
		key_file_print(&file, text);
	}
	crypto_wipe(&file, sizeof(file));
	return r == 0 && text->failed ? err_new(-ENOMEM) : err_pass(r);
}

static int operator_key_error(char *reterr, const char *text)
{
	snprintf(reterr, IDENTITY_ERROR_MAX, "%s; create a key with meridianctl cluster operator",
		 text);
	return err_new(-EINVAL);
}

int operator_key_parse(struct span text, int64_t wall_s, struct operator_key *ret_key, char *reterr)
{
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct key_file file;

	_Static_assert(sizeof(file.cert) == sizeof(ret_key->cert_bytes), "either fits the other");
	*ret_key = (struct operator_key){ .key = NULL };
	bool is_read = key_file_parse(text, &file) && sign_key_new(file.seed, &ret_key->key) == 0;
	if (is_read) {
		memcpy(ret_key->ca_public, file.ca_public, CRYPTO_KEY_BYTES);
		memcpy(ret_key->cert_bytes, file.cert, file.cert_len);
		ret_key->cert_len = file.cert_len;
	}
	crypto_wipe(&file, sizeof(file));
	if (!is_read)
		return operator_key_error(reterr, "this is not an operator key");
	sign_key_public(ret_key->key, public_key);
	enum certificate_outcome outcome = operator_cert_check(
		ret_key->ca_public, operator_key_cert(ret_key), wall_s, &ret_key->cert);
	if (outcome == CERTIFICATE_EXPIRED)
		return operator_key_error(reterr, "the operator key has expired");
	if (outcome != CERTIFICATE_OK ||
	    memcmp(public_key, ret_key->cert.public_key, CRYPTO_KEY_BYTES) != 0)
		return operator_key_error(reterr, "the operator key is damaged");
	return 0;
}

int operator_key_load(const char *path, struct operator_key *ret_key, char *reterr)
{
	char cause[IDENTITY_ERROR_MAX];
	struct buf text;

	*ret_key = (struct operator_key){ .key = NULL };
	buf_init(&text, OPERATOR_FILE_MAX_BYTES);
	int r = small_file_check_private(path);
	if (r == 0)
		r = state_file_load(&state_plain, path, &text);
	if (r == 0)
		r = operator_key_parse(buf_span(&text), time(NULL), ret_key, cause);
	else
		snprintf(cause, sizeof(cause), "%s",
			 r == -EPERM ? SMALL_FILE_NOT_PRIVATE : err_text(r));
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "%.300s: %.200s", path, cause);
	secret_buf_fini(&text);
	return err_pass(r);
}

void operator_key_fini(struct operator_key *key)
{
	sign_key_free(TAKE(key->key));
}
