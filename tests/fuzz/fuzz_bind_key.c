/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_bind_key: a key's .key, .private and .state files, separated by NUL bytes. The first
 * is also read as the file of --dnskeys, and the second as a PEM file.
 */
#include <ldns/ldns.h>

#include "core/base/obj.h"
#include "ctl/import/dnssec_key_files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void match_pem_to_records(struct span records, struct span pem)
{
	ldns_rdf *zone = ldns_dname_new_frm_str("example.com");
	ldns_rr_list *list = ldns_rr_list_new();
	EVP_PKEY *secret = pem_key_parse(pem);
	size_t n_others;

	MUST(dnskey_records_parse(zone, records, list, &n_others) <= records.len);
	for (size_t i = 0; i < ldns_rr_list_rr_count(list); i++) {
		const ldns_rr *record = ldns_rr_list_rr(list, i);
		MUST(ldns_rr_get_type(record) == LDNS_RR_TYPE_DNSKEY &&
		     ldns_rr_rd_count(record) >= 4);
		CLEANUP(free_drop)
		char *text = secret ? pem_key_private_text(secret, record) : NULL;
		MUST(!text || span_starts(span_str(text), SPAN_LIT("Private-key-format:")));
	}
	EVP_PKEY_free(secret);
	ldns_rr_list_deep_free(list);
	ldns_rdf_deep_free(zone);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bind_key key = { .state = span_of(data, size) };
	CLEANUP(buf_fini) struct buf secret;

	(void)span_cut(&key.state, '\0', &key.record);
	(void)span_cut(&key.state, '\0', &key.secret);
	buf_init(&secret, key.secret.len + 32);
	bool is_used = bind_key_filter(&key, "20270131120000", &secret);
	MUST(!secret.failed && (is_used || !secret.len));
	match_pem_to_records(key.record, key.secret);
	return 0;
}
