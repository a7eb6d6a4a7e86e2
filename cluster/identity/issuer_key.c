/* SPDX-License-Identifier: Apache-2.0
 *
 * issuer_key: certificates are not backdated, because every release that accepts an issuer also
 * tolerates CERTIFICATE_CLOCK_SLACK_S. They have no serial number, as GTMs share no counter.
 */
#include "cluster/identity/issuer_key.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"

void issuer_key_wipe(struct issuer_key *issuer)
{
	crypto_wipe(issuer, sizeof(*issuer));
}

static int public_key_of_seed(const uint8_t seed[CRYPTO_KEY_BYTES],
			      uint8_t ret_public[CRYPTO_KEY_BYTES])
{
	struct sign_key *key;
	int r = sign_key_new(seed, &key);

	if (r < 0)
		return err_pass(r);
	sign_key_public(key, ret_public);
	sign_key_free(key);
	return 0;
}

int issuer_key_generate(const struct sign_key *ca, int64_t not_after_s,
			struct issuer_key *ret_issuer)
{
	struct issuer_cert cert = { .not_after_s = not_after_s };

	*ret_issuer = (struct issuer_key){ .file.cert_len = ISSUER_CERT_BYTES,
					   .not_after_s = not_after_s };
	sign_key_public(ca, ret_issuer->file.ca_public);
	int r = sign_key_generate(ret_issuer->file.seed);
	if (r == 0)
		r = public_key_of_seed(ret_issuer->file.seed, cert.public_key);
	if (r == 0)
		r = member_id_of(cert.public_key, &ret_issuer->id);
	if (r == 0)
		r = issuer_cert_sign(ca, &cert, ret_issuer->file.cert);
	return err_pass(r);
}

void issuer_key_print(const struct issuer_key *issuer, struct buf *text)
{
	buf_printf(text, "# The Meridian issuer key with the ID %s. Keep it secret.\n",
		   member_id_text(&issuer->id).at);
	key_file_print(&issuer->file, text);
}

static int issuer_key_error(char *reterr, const char *cause, int r)
{
	snprintf(reterr, IDENTITY_ERROR_MAX,
		 "%.300s; copy a valid " ISSUER_KEY_FILE " from the CA directory, or create one "
		 "there with meridianctl cluster issuer",
		 cause);
	return err_new(r);
}

int issuer_key_open(const struct key_file *file, struct issuer_key *ret_issuer, char *reterr)
{
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct verify_key *ca = NULL;
	struct issuer_cert cert;
	bool is_valid = verify_key_new(file->ca_public, &ca) == 0 &&
			issuer_cert_read(ca, span_of(file->cert, file->cert_len), &cert) &&
			public_key_of_seed(file->seed, public_key) == 0 &&
			memcmp(public_key, cert.public_key, CRYPTO_KEY_BYTES) == 0 &&
			member_id_of(public_key, &ret_issuer->id) == 0;

	verify_key_free(ca);
	if (!is_valid)
		return issuer_key_error(reterr, "the key is damaged, or is not an issuer key",
					-EINVAL);
	ret_issuer->file = *file;
	ret_issuer->not_after_s = cert.not_after_s;
	return 0;
}

int issuer_key_parse(struct span text, struct issuer_key *ret_issuer, char *reterr)
{
	struct key_file file;
	int r = key_file_parse(text, &file)
			? issuer_key_open(&file, ret_issuer, reterr)
			: issuer_key_error(reterr, "this is not an issuer key", -EINVAL);

	crypto_wipe(&file, sizeof(file));
	return err_pass(r);
}

int issuer_key_load(const char *dir, struct issuer_key *ret_issuer, char *reterr)
{
	char path[SMALL_FILE_PATH_MAX], cause[IDENTITY_ERROR_MAX];
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, KEY_FILE_MAX_BYTES);
	int r = small_file_path(dir, ISSUER_KEY_FILE, path);
	if (r == 0)
		r = small_file_check_private(path);
	if (r == 0)
		r = state_file_load(&state_plain, path, &text);
	if (r == 0)
		r = issuer_key_parse(buf_span(&text), ret_issuer, cause);
	else if (r == -EPERM)
		snprintf(cause, sizeof(cause), SMALL_FILE_NOT_PRIVATE);
	else
		(void)issuer_key_error(cause, r == -ENOENT ? "the file is missing" : err_text(r),
				       r);
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "%.250s/" ISSUER_KEY_FILE ": %.240s", dir,
			 cause);
	return err_pass(r);
}

int issuer_key_check(const struct issuer_key *issuer, const uint8_t ca_public[CRYPTO_KEY_BYTES],
		     struct span evicted, char *reterr)
{
	if (memcmp(issuer->file.ca_public, ca_public, CRYPTO_KEY_BYTES) != 0)
		return issuer_key_error(reterr, "the issuer key belongs to another cluster",
					-EINVAL);
	if (member_ids_contain(evicted, &issuer->id))
		return issuer_key_error(reterr, "the issuer key was evicted", -EINVAL);
	return 0;
}

static int check_issue_request(const struct certificate *request, char *reterr)
{
	size_t names_bytes = strlen(request->name) + strlen(request->region);

	if (!certificate_name_ok(span_str(request->name)) ||
	    !certificate_name_ok(span_str(request->region)))
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "a name or region is 1 to 63 of a-z, 0-9, '-', '_' and '.'");
	else if (names_bytes > ISSUER_MAX_NAMES_BYTES)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "the name and the region have %zu characters together, and the limit is "
			 "%d; choose a shorter name",
			 names_bytes, ISSUER_MAX_NAMES_BYTES);
	else if (request->lifetime_s < 0 || request->lifetime_s > ISSUER_MAX_LIFETIME_S)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "a certificate from the issuer key is valid for at most 3650 days");
	else
		return 0;
	return err_new(-EINVAL);
}

int issuer_key_issue(const struct issuer_key *issuer, const struct certificate *request,
		     int64_t wall_s, uint8_t ret_bytes[CERTIFICATE_MAX_BYTES], size_t *ret_len,
		     char *reterr)
{
	struct certificate certificate = *request;
	struct sign_key *key = NULL;
	int r = check_issue_request(request, reterr);

	if (r < 0)
		return err_pass(r);
	if (wall_s >= issuer->not_after_s)
		return issuer_key_error(reterr, "the issuer key has expired", -EKEYEXPIRED);
	certificate.serial = 0;
	certificate.not_before_s = wall_s;
	/* certificate_check() applies the issuer's expiry, so the lifetime stays known. */
	certificate.not_after_s = wall_s + (request->lifetime_s ?: ISSUER_DEFAULT_LIFETIME_S);
	r = sign_key_new(issuer->file.seed, &key);
	if (r == 0)
		r = certificate_sign(key, span_of(issuer->file.cert, issuer->file.cert_len),
				     &certificate, ret_bytes, ret_len);
	sign_key_free(key);
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "cannot sign the certificate: %s",
			 r == -EINVAL ? "the role must be edge or gtm" : err_text(r));
	return err_pass(r);
}
