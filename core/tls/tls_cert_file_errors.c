/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_cert_file_errors: finds out why OpenSSL rejected a certificate or key file, by trying the
 * other encodings and the other certificates of the file. OpenSSL's own texts ("no start line",
 * "interrupted or cancelled") name neither the cause nor the remedy.
 */
#include "core/tls/tls_priv.h"

#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include "core/base/clock.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_message.h"

static void bio_drop(BIO **bio)
{
	BIO_free(*bio);
}

const char *tls_diagnose_encoding(const char *file)
{
	enum { DER_SEQUENCE = 0x30, DER_LONG_LENGTH = 0x80, DER_INTEGER = 0x02 };
	CLEANUP(bio_drop) BIO *bio = BIO_new_file(file, "rb");
	uint8_t start[3];

	if (!bio)
		return NULL;
	int n = BIO_read(bio, start, sizeof(start));
	if (n <= 0)
		return "the file is empty; copy it again";
	if (n < (int)sizeof(start) || start[0] != DER_SEQUENCE ||
	    (start[1] < DER_LONG_LENGTH && start[2] != DER_INTEGER) || BIO_reset(bio) < 0)
		return NULL;
	PKCS12 *pkcs12 = d2i_PKCS12_bio(bio, NULL);
	const char *cause = pkcs12 ? "the file is PKCS#12 (PFX), not PEM; convert it: openssl "
				     "pkcs12 -noenc -in FILE"
				   : "the file is DER, not PEM; convert it: openssl x509 (or pkey) "
				     "-inform DER -in FILE";
	PKCS12_free(pkcs12);
	return cause;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL's type */
static int on_passphrase(char *at, int size, int for_writing, void *arg)
{
	(void)at, (void)size, (void)for_writing;
	*(bool *)arg = true;
	return -1;
}

/* The position of the key's certificate in the file, from 1; 0 if there is none. */
static unsigned key_cert_position(const EVP_PKEY *key, const char *certificate_file)
{
	CLEANUP(bio_drop) BIO *bio = BIO_new_file(certificate_file, "rb");
	bool is_encrypted = false;
	X509 *certificate;

	for (unsigned position = 1;
	     bio && (certificate = PEM_read_bio_X509(bio, NULL, on_passphrase, &is_encrypted));
	     position++) {
		bool matches = X509_check_private_key(certificate, key) == 1;
		X509_free(certificate);
		if (matches)
			return position;
	}
	return 0;
}

const char *tls_diagnose_key(const char *certificate_file, const char *key_file, bool *ret_is_chain)
{
#define MISPLACED(nth)                                                                             \
	"the key's certificate is " nth " in this file; it must be first, followed "               \
	"by its issuers"
	static const char *const by_position[] = {
		"no private key of this certificate: the key belongs to another; configure the "
		"matching one",
		NULL,
		MISPLACED("the second"),
		MISPLACED("the third"),
		MISPLACED("further down"),
	};
	CLEANUP(bio_drop) BIO *bio = BIO_new_file(key_file, "rb");
	bool is_encrypted = false;
	EVP_PKEY *key =
		bio ? PEM_read_bio_PrivateKey(bio, NULL, on_passphrase, &is_encrypted) : NULL;

	if (!key && is_encrypted)
		return "the private key has a passphrase; remove it: openssl pkey -in KEY -out "
		       "NEW_KEY";
	if (!key) {
		const char *encoding = tls_diagnose_encoding(key_file);
		return encoding ? encoding
				: "no private key in PEM form; the file needs a complete PRIVATE "
				  "KEY block";
	}
	size_t position = key_cert_position(key, certificate_file);
	EVP_PKEY_free(key);
	*ret_is_chain = position > 1;
	return by_position[MIN(position, ARRAY_LEN(by_position) - 1)];
}

void tls_diagnose_dates(const X509 *certificate, const char *file)
{
	const ASN1_TIME *from = X509_get0_notBefore(certificate);
	const ASN1_TIME *until = X509_get0_notAfter(certificate);
	bool has_expired = X509_cmp_current_time(until) < 0;
	char date[32] = "";
	struct tm tm;

	if ((!has_expired && X509_cmp_current_time(from) <= 0) ||
	    !log_reminder_is_due(hash_fixed(span_str(file), has_expired)))
		return;
	if (ASN1_TIME_to_tm(has_expired ? until : from, &tm) == 1)
		(void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%SZ", &tm);
	LOG_WARN("tls.certificate_dates", kv_str("file", file),
		 kv_str(has_expired ? "not_after" : "not_before", date),
		 kv_str("msg", has_expired ? "the certificate has expired by this host's clock; "
					     "renew it, or check NTP"
					   : "the certificate is not valid yet by this host's "
					     "clock; check NTP"));
}
