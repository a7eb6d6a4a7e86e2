/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_dates: the validity periods of what a TLS context has loaded. Any thread.
 */
#pragma once

#include <stdint.h>

struct tls_context;

enum tls_dated {
	TLS_DATED_LEAF,
	TLS_DATED_CHAIN, /* without a self-signed root, which peers ignore */
	TLS_DATED_CA,    /* of a file with at most TLS_DATES_MAX_CAS certificates */
	TLS_DATED_CRL,
	N_TLS_DATED,
};
/* A larger file is a public bundle, in which unused roots expire all the time. */
enum { TLS_DATES_MAX_CAS = 10 };

struct tls_dates {
	int64_t from_s, until_s; /* Unix time; until_s is 0 if the context has no such item */
	char name[128]; /* the first DNS name or the common name; for a CRL, its issuer's */
};

/* The item of that type that expires first. Borrowed from the context. */
const struct tls_dates *tls_dates_of(const struct tls_context *tls, enum tls_dated type);
