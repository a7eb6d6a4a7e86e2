/* SPDX-License-Identifier: Apache-2.0
 *
 * dnssec_key_files: finds the keys that a zone uses in BIND's and Knot's key directories, for
 * `meridianctl dnssec import`. The GTM checks the keys.
 */
#pragma once

#include "ctl/lib/command.h"

struct evp_pkey_st;
struct ldns_struct_rdf;
struct ldns_struct_rr;
struct ldns_struct_rr_list;

struct key_import {
	const char *zone;
	char *const *paths; /* files and directories */
	size_t n_paths;
	const char *dnskeys; /* a file with the zone's DNSKEY records, for PEM files; may be NULL */
};

/* Appends the keys to the list `keys`, in the form of /dnssec/import. Prints errors and what it
 * skips. Returns enum command_exit. */
int dnssec_key_files_read(struct ctl *ctl, const struct key_import *import, json_t *keys);

/* The content of one key's .key, .private and .state files; empty for a missing file. */
struct bind_key {
	struct span record, secret, state;
};
/* `now` is a time as in the files: 20270131120000. Returns false if BIND has removed the key from
 * the zone. Otherwise appends the .private file, with times that make the GTM sign as BIND
 * does. */
bool bind_key_filter(const struct bind_key *key, const char *now, struct buf *secret);

/* Adds the zone's DNSKEY records in a zone file or in dig's output to `list`, and counts other
 * zones' ones. Returns 0, or the number of the first invalid line. */
size_t dnskey_records_parse(const struct ldns_struct_rdf *zone, struct span text,
			    struct ldns_struct_rr_list *list, size_t *ret_n_others);
/* NULL unless the text is a private key without a password. The caller frees the result. */
struct evp_pkey_st *pem_key_parse(struct span text);
/* Returns the key as a .private file, which the caller frees, if the DNSKEY record has its public
 * key; else NULL. */
char *pem_key_private_text(struct evp_pkey_st *secret, const struct ldns_struct_rr *record);
