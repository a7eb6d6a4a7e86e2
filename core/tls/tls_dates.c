/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_dates: the dates are copied while the files are loaded, so that reading them is cheap.
 */
#include "core/tls/tls_dates.h"

#include <openssl/x509v3.h>

#include <stdio.h>
#include <time.h>

#include "core/tls/tls_priv.h"

static int64_t tls_dates_seconds(const ASN1_TIME *moment)
{
	struct tm parts;

	return moment && ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

static bool tls_dates_keep_first(struct tls_dates *dates, const ASN1_TIME *from,
				 const ASN1_TIME *until, const X509_NAME *name)
{
	int64_t until_s = tls_dates_seconds(until);

	if (!until_s || (dates->until_s && dates->until_s <= until_s))
		return false;
	*dates = (struct tls_dates){ .from_s = tls_dates_seconds(from), .until_s = until_s };
	if (X509_NAME_get_text_by_NID(name, NID_commonName, dates->name, sizeof(dates->name)) <= 0)
		X509_NAME_oneline(name, dates->name, sizeof(dates->name));
	return true;
}

static void tls_dates_note(struct tls_dates *dates, const X509 *certificate)
{
	if (!tls_dates_keep_first(dates, X509_get0_notBefore(certificate),
				  X509_get0_notAfter(certificate),
				  X509_get_subject_name(certificate)))
		return;
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

		if (name->type != GEN_DNS)
			continue;
		snprintf(dates->name, sizeof(dates->name), "%.*s",
			 ASN1_STRING_length(name->d.dNSName),
			 (const char *)ASN1_STRING_get0_data(name->d.dNSName));
		break;
	}
	GENERAL_NAMES_free(names);
}

void tls_dates_note_chain(struct tls_context *tls, SSL_CTX *ctx)
{
	struct tls_dates *dates = tls->dates;
	STACK_OF(X509) *chain = NULL;

	tls_dates_note(&dates[TLS_DATED_LEAF], SSL_CTX_get0_certificate(ctx));
	SSL_CTX_get0_chain_certs(ctx, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++) {
		if (X509_self_signed(sk_X509_value(chain, i), 0) != 1)
			tls_dates_note(&dates[TLS_DATED_CHAIN], sk_X509_value(chain, i));
	}
}

void tls_dates_note_trust(SSL_CTX *ctx)
{
	struct tls_dates *dates = tls_context_of(ctx)->dates;
	STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(SSL_CTX_get_cert_store(ctx));
	size_t n_cas = 0;

	for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
		const X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));
		const X509_CRL *crl = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));

		if (ca && ++n_cas <= TLS_DATES_MAX_CAS)
			tls_dates_note(&dates[TLS_DATED_CA], ca);
		if (crl)
			tls_dates_keep_first(&dates[TLS_DATED_CRL], X509_CRL_get0_lastUpdate(crl),
					     X509_CRL_get0_nextUpdate(crl),
					     X509_CRL_get_issuer(crl));
	}
	if (n_cas > TLS_DATES_MAX_CAS)
		dates[TLS_DATED_CA].until_s = 0;
}

const struct tls_dates *tls_dates_of(const struct tls_context *tls, enum tls_dated type)
{
	return &tls->dates[type];
}
