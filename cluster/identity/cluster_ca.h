/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_ca: the cluster's CA, which admits and evicts members. Its directory stays on the
 * operator's machine; a running cluster never reads it.
 *
 *     cluster.key    the private key: 64 hexadecimal digits; mode 0600
 *     cluster.keys   the keyring, to be copied to every member; mode 0600
 *     serial         the number of certificates issued
 *     evictions      the signed eviction list, to be sent to any member
 *
 * Used by meridianctl and tests. `reterr` has IDENTITY_ERROR_MAX bytes.
 */
#pragma once

#include "cluster/identity/eviction_list.h"
#include "cluster/identity/identity.h"

#define CA_KEY_FILE       "cluster.key"
#define CA_KEYRING_FILE   "cluster.keys"
#define CA_SERIAL_FILE    "serial"
#define CA_EVICTIONS_FILE "evictions"

enum { CA_DEFAULT_DAYS = 3650 };

/* Creates a CA, and its directory if needed. Returns -EEXIST if that already holds a CA key. */
int ca_init(const char *dir, char *reterr);

struct cert_request {
	const char *name;
	const char *region;
	unsigned roles;
	int64_t not_before_s;
	int64_t days; /* until the certificate expires */
};
/* Issues a certificate into `member_dir`. Creates the member's key unless it exists, so a renewal
 * keeps the member ID. Errors: -EINVAL, -ENOENT, -EACCES, … */
int ca_admit(const char *dir, const char *member_dir, const struct cert_request *request,
	     struct member_id *ret_id, char *reterr);

/* Adds the member to the eviction list and returns the list. A member that is already on it is no
 * error, so that an undelivered list can be sent again. Errors: -ENOSPC, -ENOENT, -EACCES, … */
int ca_evict(const char *dir, const struct member_id *id, struct evictions *ret_evictions,
	     char *reterr);
