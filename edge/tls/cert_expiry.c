/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_expiry: each name has its own metric block.
 */
#include "edge/tls/cert_expiry.h"

#include <openssl/x509.h>

#include <stdio.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/metrics/metrics.h"
#include "core/tls/tls_dates.h"

enum { NAME_TEXT = 256, LABELS_BYTES = 1024 };

/* clang-format off */
static const struct metric_def metric_defs[] = {
	{ "meridian_certificate_expiry_timestamp_seconds", METRIC_GAUGE, "Reports the Unix time at which a listener's TLS certificate expires, whether it comes from a file or from ACME. The label is the certificate's first name." },
	{ "meridian_certificate_lifetime_seconds", METRIC_GAUGE, "Reports the validity period of a listener's TLS certificate, from notBefore to notAfter, in seconds." },
};
/* clang-format on */

struct cert_expiry {
	UT_hash_handle hh;
	char name[NAME_TEXT];
	struct validity validity;
	struct metric_block *metrics;
};

static int64_t asn1_time_to_s(const ASN1_TIME *moment)
{
	struct tm parts;

	return ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

struct validity cert_validity(const X509 *certificate)
{
	return (struct validity){ .from_s = asn1_time_to_s(X509_get0_notBefore(certificate)),
				  .until_s = asn1_time_to_s(X509_get0_notAfter(certificate)) };
}

bool cert_is_self_issued(const X509 *certificate)
{
	return X509_NAME_cmp(X509_get_subject_name(certificate),
			     X509_get_issuer_name(certificate)) == 0;
}

static void copy_first_name(struct span name, void *arg)
{
	uint8_t *first = arg;

	if (first[0])
		return;
	for (size_t i = 0; i < MIN(name.len, (size_t)NAME_TEXT - 1); i++)
		first[i] = name.at[i] < ' ' || name.at[i] > '~' ? '?' : name.at[i];
}

static struct cert_expiry *cert_expiry_new(const char *name)
{
	CLEANUP(free_drop) struct cert_expiry *expiry = calloc(1, sizeof(*expiry));
	CLEANUP(buf_fini) struct buf labels;

	buf_init(&labels, LABELS_BYTES);
	metric_label(&labels, "name", name);
	if (!expiry || !buf_text(&labels) ||
	    metric_block_new(metric_defs, ARRAY_LEN(metric_defs), buf_text(&labels),
			     &expiry->metrics) < 0)
		return NULL;
	snprintf(expiry->name, sizeof(expiry->name), "%s", name);
	return TAKE(expiry);
}

static struct cert_expiry *cert_expiry_take(struct cert_expiry **table, const char *name)
{
	struct cert_expiry *expiry;

	TABLE_FIND(*table, span_str(name), expiry);
	if (expiry)
		TABLE_DELETE(*table, expiry);
	return expiry;
}

/* Moves the name's entry from `before`, or creates it. */
static struct cert_expiry *cert_expiry_add(struct cert_expiry **table, struct cert_expiry **before,
					   const char *name)
{
	struct cert_expiry *expiry = cert_expiry_take(before, name) ?: cert_expiry_new(name);

	if (!expiry)
		return NULL;
	expiry->validity.until_s = INT64_MAX;
	if (TABLE_ADD(*table, span_str(expiry->name), expiry))
		return expiry;
	metric_block_free(expiry->metrics);
	free(expiry);
	return NULL;
}

static int expiry_add_context(struct cert_expiry **table, struct cert_expiry **before,
			      const struct tls_context *tls)
{
	const struct tls_dates *dates = tls_dates_of(tls, TLS_DATED_LEAF);
	char name[NAME_TEXT] = "";
	struct cert_expiry *expiry;

	if (tls_server_count(tls) == 0)
		return 0;
	tls_server_names(tls, copy_first_name, name);
	TABLE_FIND(*table, span_str(name), expiry);
	if (!expiry)
		expiry = cert_expiry_add(table, before, name);
	if (!expiry)
		return err_new(-ENOMEM);
	if (dates->until_s < expiry->validity.until_s)
		expiry->validity =
			(struct validity){ .from_s = dates->from_s, .until_s = dates->until_s };
	metric_set(expiry->metrics, 0, expiry->validity.until_s);
	metric_set(expiry->metrics, 1, expiry->validity.until_s - expiry->validity.from_s);
	return 0;
}

int cert_expiry_set(struct cert_expiry **table, struct cert_set *const *sets, size_t n_sets)
{
	struct cert_expiry *before = TAKE(*table);
	int r = 0;

	for (size_t i = 0; i < n_sets; i++) {
		for (size_t k = 0; r == 0 && sets[i] && k < cert_set_count(sets[i]); k++)
			r = expiry_add_context(table, &before, cert_set_at(sets[i], k));
	}
	cert_expiry_free(&before);
	return err_pass(r);
}

void cert_expiry_free(struct cert_expiry **table)
{
	struct cert_expiry *expiry, *next;

	TABLE_FOREACH (*table, expiry, next) {
		TABLE_DELETE(*table, expiry);
		metric_block_free(expiry->metrics);
		free(expiry);
	}
}

json_t *cert_expiry_json(struct cert_expiry *table)
{
	json_t *all = json_array();
	struct cert_expiry *expiry, *next;

	TABLE_FOREACH (table, expiry, next) {
		json_array_append_new(
			all, json_pack("{s:s, s:I, s:I}", "name", expiry->name, "issued_at",
				       (json_int_t)expiry->validity.from_s, "expires_at",
				       (json_int_t)expiry->validity.until_s));
	}
	return all;
}
