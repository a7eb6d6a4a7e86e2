/* SPDX-License-Identifier: Apache-2.0
 *
 * ocsp_stapling: entries are keyed by fingerprint, so a certificate is queried only once even if
 * several listeners use it or a reload reads it again.
 */
#include "edge/tls/ocsp_stapling.h"

#include <openssl/err.h>
#include <openssl/ocsp.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/log/dependency.h"
#include "core/log/log.h"
#include "core/net/http_client.h"

/* ---- requests and responses ---- */

/* A response must be signed by the issuer, or by a responder that the issuer has certified. */

enum {
	CLOCK_SKEW_S = 300,
	/* For a response without nextUpdate. */
	DEFAULT_VALIDITY_S = 3600,
};

static void ocsp_id_drop(OCSP_CERTID **id)
{
	OCSP_CERTID_free(*id);
}

static bool ocsp_find_url(const X509 *leaf, char url[OCSP_URL_BYTES])
{
	union {
		const X509 *in;
		X509 *out; /* it is only read */
	} certificate = { .in = leaf };
	STACK_OF(OPENSSL_STRING) *urls = X509_get1_ocsp(certificate.out);
	bool found = false;

	for (int i = 0; i < sk_OPENSSL_STRING_num(urls) && !found; i++) {
		struct span text = span_str(sk_OPENSSL_STRING_value(urls, i));
		found = text.len < OCSP_URL_BYTES && (span_starts(text, SPAN_LIT("http://")) ||
						      span_starts(text, SPAN_LIT("https://")));
		if (found) {
			memcpy(url, text.at, text.len);
			url[text.len] = '\0';
		}
	}
	X509_email_free(urls);
	return found;
}

static bool ocsp_encode_request(const X509 *leaf, const X509 *issuer, struct buf *out)
{
	OCSP_REQUEST *request = OCSP_REQUEST_new();
	OCSP_CERTID *id = OCSP_cert_to_id(NULL, leaf, issuer);
	uint8_t *der = NULL;
	int len = -1;

	if (request && id && OCSP_request_add0_id(request, id)) {
		id = NULL; /* the request owns it now */
		len = i2d_OCSP_REQUEST(request, &der);
	}
	if (len > 0)
		buf_add(out, span_of(der, (size_t)len));
	OPENSSL_free(der);
	OCSP_CERTID_free(id);
	OCSP_REQUEST_free(request);
	return len > 0 && !out->failed;
}

int ocsp_build_request(const X509 *leaf, const X509 *issuer, char ret_url[OCSP_URL_BYTES],
		       struct buf *request)
{
	if (!ocsp_find_url(leaf, ret_url))
		return OCSP_NO_RESPONDER;
	if (!ocsp_encode_request(leaf, issuer, request)) {
		ERR_clear_error();
		return err_new(request->failed ? -ENOMEM : -EIO);
	}
	return OCSP_BUILT;
}

static OCSP_BASICRESP *ocsp_decode_basic(struct span bytes)
{
	const uint8_t *at = bytes.at;
	OCSP_RESPONSE *response =
		bytes.len <= OCSP_MAX_BYTES ? d2i_OCSP_RESPONSE(NULL, &at, (long)bytes.len) : NULL;
	bool ok = response && at == bytes.at + bytes.len &&
		  OCSP_response_status(response) == OCSP_RESPONSE_STATUS_SUCCESSFUL;
	OCSP_BASICRESP *basic = ok ? OCSP_response_get1_basic(response) : NULL;

	OCSP_RESPONSE_free(response);
	return basic;
}

static bool ocsp_signature_is_valid(OCSP_BASICRESP *basic, X509 *issuer, int64_t now_s)
{
	X509_STORE *store = X509_STORE_new();
	STACK_OF(X509) *known = sk_X509_new_null();
	bool ok = store && known && X509_STORE_add_cert(store, issuer) == 1 &&
		  sk_X509_push(known, issuer) > 0;

	if (ok) {
		/* The issuer may be an intermediate CA. */
		X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
		X509_VERIFY_PARAM_set_time(X509_STORE_get0_param(store), now_s);
		ok = OCSP_basic_verify(basic, known, store, 0) == 1;
	}
	sk_X509_free(known);
	X509_STORE_free(store);
	return ok;
}

static bool ocsp_parse_time(const ASN1_GENERALIZEDTIME *text, int64_t *ret_s)
{
	struct tm parts;

	if (!text || ASN1_TIME_to_tm(text, &parts) != 1)
		return false;
	*ret_s = timegm(&parts);
	return true;
}

static bool ocsp_is_current(const ASN1_GENERALIZEDTIME *from, const ASN1_GENERALIZEDTIME *until,
			    int64_t now_s, struct ocsp_validity *validity)
{
	if (!ocsp_parse_time(from, &validity->from_s))
		return false;
	if (!until)
		validity->until_s = now_s + DEFAULT_VALIDITY_S;
	else if (!ocsp_parse_time(until, &validity->until_s))
		return false;
	return validity->from_s <= now_s + CLOCK_SKEW_S && now_s < validity->until_s &&
	       validity->from_s <= validity->until_s;
}

static enum ocsp_outcome ocsp_verify_basic(OCSP_BASICRESP *basic, X509 *leaf, X509 *issuer,
					   int64_t now_s, struct ocsp_validity *validity)
{
	ASN1_GENERALIZEDTIME *from = NULL, *until = NULL;
	CLEANUP(ocsp_id_drop) OCSP_CERTID *id = OCSP_cert_to_id(NULL, leaf, issuer);
	int status = V_OCSP_CERTSTATUS_UNKNOWN;

	if (!id || !ocsp_signature_is_valid(basic, issuer, now_s) ||
	    OCSP_resp_find_status(basic, id, &status, NULL, NULL, &from, &until) != 1 ||
	    !ocsp_is_current(from, until, now_s, validity))
		return OCSP_INVALID;
	switch (status) {
	case V_OCSP_CERTSTATUS_GOOD:
		return OCSP_GOOD;
	case V_OCSP_CERTSTATUS_REVOKED:
		return OCSP_REVOKED;
	default:
		return OCSP_UNKNOWN;
	}
}

enum ocsp_outcome ocsp_verify(X509 *leaf, X509 *issuer, struct span response, int64_t now_s,
			      struct ocsp_validity *ret_validity)
{
	struct ocsp_validity validity = { 0 };
	OCSP_BASICRESP *basic = ocsp_decode_basic(response);
	enum ocsp_outcome outcome =
		basic ? ocsp_verify_basic(basic, leaf, issuer, now_s, &validity) : OCSP_INVALID;

	OCSP_BASICRESP_free(basic);
	ERR_clear_error();
	if (outcome != OCSP_INVALID)
		*ret_validity = validity;
	return outcome;
}

/* ---- fetching and stapling ---- */

#define STAPLER_KIND OBJ_KIND('s', 't', 'p', 'l')
#define ENTRY_KIND   OBJ_KIND('s', 't', 'p', 'e')

enum {
	FETCH_TIMEOUT_MS = 10000,
	REFRESH_MAX_S = 86400,
	RETRY_MIN_S = 10,
	RETRY_MAX_S = 300,
	NAME_BYTES = 256,
};

/* A context that has the certificate. */
struct staple_use {
	struct tls_context *tls; /* a reference */
	size_t index;
};

struct staple {
	uint32_t kind;
	UT_hash_handle hh;
	uint8_t fingerprint[CRYPTO_HASH_BYTES];
	struct stapler *stapler;
	X509 *leaf, *issuer;     /* references */
	struct staple_use *uses; /* owned */
	size_t n_uses;
	char url[OCSP_URL_BYTES];
	struct buf request;
	struct buf response; /* the last good one */
	int64_t until_s;
	unsigned n_failures; /* consecutive */
	struct dependency responder;
	struct http_call *fetch;
	struct loop_timer timer;
	TAILQ_ENTRY(staple) link;
	bool is_queued;
};

struct stapler {
	uint32_t kind;
	struct loop *loop;
	struct http_client *fetcher;
	struct staple *entries;
	unsigned n_fetches;
	TAILQ_HEAD(, staple) queue; /* due, and waiting for a free slot */
	struct loop_timer queue_timer;
};

int64_t stapler_refresh_s(int64_t now_s, int64_t until_s)
{
	return MIN(MAX((until_s - now_s) / 2, 1), REFRESH_MAX_S);
}

int64_t stapler_retry_s(unsigned n_failures)
{
	MUST(n_failures >= 1);
	return n_failures > 7 ? RETRY_MAX_S : MIN(RETRY_MIN_S << (n_failures - 1), RETRY_MAX_S);
}

static void staple_clear_uses(struct staple *entry)
{
	for (size_t i = 0; i < entry->n_uses; i++)
		tls_unref(entry->uses[i].tls);
	free(entry->uses);
	entry->uses = NULL;
	entry->n_uses = 0;
}

static void staple_fetch_ended(struct staple *entry)
{
	struct stapler *stapler = entry->stapler;

	entry->fetch = NULL;
	stapler->n_fetches--;
	loop_timer_set(&stapler->queue_timer, loop_now(stapler->loop));
}

static void staple_free(struct staple *entry)
{
	if (entry->fetch) {
		http_call_cancel(entry->fetch);
		staple_fetch_ended(entry);
	}
	if (entry->is_queued)
		TAILQ_REMOVE(&entry->stapler->queue, entry, link);
	loop_timer_stop(&entry->timer);
	dependency_clear(&entry->responder);
	staple_clear_uses(entry);
	buf_fini(&entry->request);
	buf_fini(&entry->response);
	X509_free(entry->leaf);
	X509_free(entry->issuer);
	OBJ_FREE(entry);
}

static const char *staple_subject(const struct staple *entry, char name[NAME_BYTES])
{
	return X509_NAME_oneline(X509_get_subject_name(entry->leaf), name, NAME_BYTES);
}

static void staple_schedule(struct staple *entry, int64_t s)
{
	struct loop *loop = entry->stapler->loop;

	loop_timer_set(&entry->timer, mono_add_ms(loop_now(loop), s * MS_PER_S));
}

static void staple_apply(const struct staple *entry, const struct staple_use *use)
{
	int r = tls_server_staple(use->tls, use->index, buf_span(&entry->response), entry->until_s);

	if (r < 0)
		LOG_ERROR("ocsp.staple", kv_err(r));
}

static void staple_failed(struct staple *entry, const char *reason)
{
	char name[NAME_BYTES];
	int64_t left_s = entry->until_s - loop_wall_s(entry->stapler->loop);

	if (entry->n_failures++ == 0)
		LOG_WARN("ocsp.failed", kv_str("certificate", staple_subject(entry, name)),
			 kv_str("url", entry->url), kv_str("reason", reason),
			 kv_int("answer_holds_s", MAX(left_s, 0)));
	dependency_fail(&entry->responder,
			"OCSP responder %s fails, so stapled responses are not renewed: %s",
			entry->url, reason);
	staple_schedule(entry, stapler_retry_s(entry->n_failures));
}

static void staple_update(struct staple *entry, struct span response,
			  const struct ocsp_validity *validity)
{
	int64_t now_s = loop_wall_s(entry->stapler->loop);
	char name[NAME_BYTES];

	buf_reset(&entry->response);
	buf_add(&entry->response, response);
	if (entry->response.failed) {
		staple_failed(entry, "out of memory");
		return;
	}
	entry->until_s = validity->until_s;
	entry->n_failures = 0;
	dependency_clear(&entry->responder);
	entry->responder.is_minor = false;
	for (size_t i = 0; i < entry->n_uses; i++)
		staple_apply(entry, &entry->uses[i]);
	LOG_INFO("ocsp.stapled", kv_str("certificate", staple_subject(entry, name)),
		 kv_int("holds_s", validity->until_s - now_s));
	staple_schedule(entry, stapler_refresh_s(now_s, validity->until_s));
}

/* Stapling this response would make clients reject the certificate, so it is only reported. */
static void staple_log_bad_status(struct staple *entry, const char *status)
{
	char name[NAME_BYTES];

	LOG_ERROR("ocsp.bad", kv_str("certificate", staple_subject(entry, name)),
		  kv_str("status", status));
	entry->responder.is_minor = false;
	dependency_fail(&entry->responder, "OCSP responder %s reports certificate %s as %s",
			entry->url, staple_subject(entry, name), status);
	entry->n_failures++;
	staple_schedule(entry, RETRY_MAX_S);
}

static void on_ocsp_response(const struct http_call_response *response, void *arg)
{
	struct staple *entry = OBJ_CAST(struct staple, arg, ENTRY_KIND);
	struct ocsp_validity validity;

	staple_fetch_ended(entry);
	if (response->r < 0 || response->status != 200) {
		staple_failed(entry, response->r < 0 ? response->error : "the status is not 200");
		return;
	}
	switch (ocsp_verify(entry->leaf, entry->issuer, response->body,
			    loop_wall_s(entry->stapler->loop), &validity)) {
	case OCSP_GOOD:
		staple_update(entry, response->body, &validity);
		return;
	case OCSP_REVOKED:
		staple_log_bad_status(entry, "revoked");
		return;
	case OCSP_UNKNOWN:
		staple_log_bad_status(entry, "unknown");
		return;
	case OCSP_INVALID:
		staple_failed(entry,
			      "the response does not verify, or is outside its validity period");
		return;
	}
	UNREACHABLE();
}

static void staple_fetch(struct staple *entry)
{
	static const char *const headers[] = { "Content-Type: application/ocsp-request", NULL };
	const struct http_call_request request = {
		.url = entry->url,
		.method = "POST",
		.headers = headers,
		.body = buf_span(&entry->request),
		.timeout_ms = FETCH_TIMEOUT_MS,
		.max_body_bytes = OCSP_MAX_BYTES,
		.fresh_connection = true,
	};

	MUST(!entry->fetch);
	int r = http_call_start(entry->stapler->fetcher, &request, on_ocsp_response, entry,
				&entry->fetch);
	if (r < 0)
		staple_failed(entry, err_text(r));
	else
		entry->stapler->n_fetches++;
}

static void on_staple_queue_timer(void *arg)
{
	struct stapler *stapler = OBJ_CAST(struct stapler, arg, STAPLER_KIND);
	struct staple *entry;

	while (stapler->n_fetches < STAPLER_MAX_FETCHES && (entry = TAILQ_FIRST(&stapler->queue))) {
		TAILQ_REMOVE(&stapler->queue, entry, link);
		entry->is_queued = false;
		staple_fetch(entry);
	}
}

static void on_staple_timer(void *arg)
{
	struct staple *entry = OBJ_CAST(struct staple, arg, ENTRY_KIND);

	TAILQ_INSERT_TAIL(&entry->stapler->queue, entry, link);
	entry->is_queued = true;
	on_staple_queue_timer(entry->stapler);
}

static bool fingerprint_of(const X509 *leaf, uint8_t ret_hash[CRYPTO_HASH_BYTES])
{
	unsigned len = CRYPTO_HASH_BYTES;

	return X509_digest(leaf, EVP_sha256(), ret_hash, &len) == 1;
}

static int staple_new(struct stapler *stapler, X509 *leaf, X509 *issuer,
		      const uint8_t fingerprint[CRYPTO_HASH_BYTES], struct staple **ret_entry)
{
	struct staple *entry = OBJ_NEW(struct staple, ENTRY_KIND);

	if (!entry)
		return err_new(-ENOMEM);
	memcpy(entry->fingerprint, fingerprint, CRYPTO_HASH_BYTES);
	entry->stapler = stapler;
	X509_up_ref(leaf);
	X509_up_ref(issuer);
	entry->leaf = leaf;
	entry->issuer = issuer;
	/* Stapling is on by default, also on hosts that can reach no responder. */
	entry->responder.is_minor = X509_get_ext_by_NID(leaf, NID_tlsfeature, -1) < 0;
	buf_init(&entry->request, OCSP_MAX_BYTES);
	buf_init(&entry->response, OCSP_MAX_BYTES);
	loop_timer_init(&entry->timer, stapler->loop, on_staple_timer, entry);
	int r = ocsp_build_request(leaf, issuer, entry->url, &entry->request);
	if (r == OCSP_BUILT &&
	    !TABLE_ADD(stapler->entries, span_of(entry->fingerprint, CRYPTO_HASH_BYTES), entry))
		r = err_new(-ENOMEM);
	if (r != OCSP_BUILT) {
		staple_free(entry);
		return r < 0 ? err_pass(r) : r;
	}
	loop_timer_set(&entry->timer, loop_now(stapler->loop));
	*ret_entry = entry;
	return OCSP_BUILT;
}

static int staple_add_use(struct staple *entry, struct tls_context *tls, size_t index)
{
	MUST(entry);
	struct staple_use *uses = realloc(entry->uses, (entry->n_uses + 1) * sizeof(*uses));
	if (!uses)
		return err_new(-ENOMEM);
	entry->uses = uses;
	uses[entry->n_uses++] = (struct staple_use){ tls_ref(tls), index };
	if (entry->response.len)
		staple_apply(entry, &uses[entry->n_uses - 1]);
	return 0;
}

static int stapler_add_cert(struct stapler *stapler, struct tls_context *tls, size_t index)
{
	X509 *leaf = tls_server_leaf(tls, index), *issuer = tls_server_issuer(tls, index);
	uint8_t fingerprint[CRYPTO_HASH_BYTES];
	char url[OCSP_URL_BYTES];
	struct staple *entry;

	if (!issuer || !ocsp_find_url(leaf, url) || !fingerprint_of(leaf, fingerprint))
		return 0;
	TABLE_FIND(stapler->entries, span_of(fingerprint, CRYPTO_HASH_BYTES), entry);
	if (!entry) {
		int r = staple_new(stapler, leaf, issuer, fingerprint, &entry);
		if (r != OCSP_BUILT)
			return r < 0 ? err_pass(r) : 0;
	}
	return err_pass(staple_add_use(entry, tls, index));
}

int stapler_set(struct stapler *stapler, struct tls_context *const *contexts, size_t n_contexts)
{
	struct staple *entry, *next;
	int r = 0;

	MUST(stapler->kind == STAPLER_KIND);
	TABLE_FOREACH (stapler->entries, entry, next)
		staple_clear_uses(entry);
	for (size_t i = 0; i < n_contexts && r == 0; i++) {
		for (size_t k = 0; k < tls_server_count(contexts[i]) && r == 0; k++)
			r = stapler_add_cert(stapler, contexts[i], k);
	}
	TABLE_FOREACH (stapler->entries, entry, next) {
		if (entry->n_uses)
			continue;
		TABLE_DELETE(stapler->entries, entry);
		staple_free(entry);
	}
	return err_pass(r);
}

int stapler_new(struct loop *loop, struct stapler **ret_stapler)
{
	struct stapler *stapler = OBJ_NEW(struct stapler, STAPLER_KIND);

	if (!stapler)
		return err_new(-ENOMEM);
	stapler->loop = loop;
	TAILQ_INIT(&stapler->queue);
	loop_timer_init(&stapler->queue_timer, loop, on_staple_queue_timer, stapler);
	int r = http_client_new(loop, &stapler->fetcher);
	if (r < 0) {
		OBJ_FREE(stapler);
		return err_pass(r);
	}
	*ret_stapler = stapler;
	return 0;
}

void stapler_free(struct stapler *stapler)
{
	if (!stapler)
		return;
	stapler_set(stapler, NULL, 0);
	loop_timer_stop(&stapler->queue_timer);
	http_client_free(stapler->fetcher);
	OBJ_FREE(stapler);
}
