/* SPDX-License-Identifier: Apache-2.0
 *
 * resolver: c-ares on a loop. One per thread that resolves.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/loop.h"
#include "core/net/srv_record.h"

struct resolver;

struct resolver_conf {
	const char *servers; /* "127.0.0.1:5301,192.0.2.53"; NULL: the system's */
	int64_t timeout_ms;  /* of one try; 0: 2000 */
	int tries;           /* 0: 3 */
};
int resolver_new(struct loop *loop, const struct resolver_conf *conf,
		 struct resolver **ret_resolver);
/* Questions under way are forgotten: their fn does not run. NULL is fine. */
void resolver_free(struct resolver *resolver);
/* A resolver that queries the same servers over TCP, once each. `resolver` owns it, and
 * resolver_forget() covers both. NULL: out of memory. */
struct resolver *resolver_over_tcp(struct resolver *resolver);

enum { RESOLVER_MAX_ADDRS = 1024 };
struct resolved {
	int r;          /* 0, -ENOENT (no such name or no addresses), -ETIMEDOUT, -EIO */
	uint32_t ttl_s; /* least of the answers' */
	/* Without ports; A before AAAA, each in the order of the answer. If the name has more than
	 * RESOLVER_MAX_ADDRS, these are the lowest. Borrowed during the call. */
	const struct addr *addrs;
	size_t n_addrs;
	size_t n_dropped; /* addresses beyond the limit */
};
typedef void (*resolver_fn)(const struct resolved *resolved, void *arg);
/* For qsort() of struct addr: IPv4 first, then by value. Ports are ignored. */
int resolver_compare_addrs(const void *a, const void *b);

/* A and AAAA of a name; an IP literal is answered as itself with a TTL of UINT32_MAX; /etc/hosts is
 * looked at. fn runs once, in a later turn. */
int resolver_ask(struct resolver *resolver, const char *name, resolver_fn fn, void *arg);

/* The addresses of one family (AF_INET, AF_INET6) that a client in `subnet` is given (RFC 7871; len
 * 0: nobody is named). The name is asked as it stands; files are not looked at. Errors: -ENOMEM,
 * -EINVAL (no name). */
int resolver_ask_for(struct resolver *resolver, const char *name, int family,
		     const struct prefix *subnet, resolver_fn fn, void *arg);

struct resolved_srv {
	int r; /* as above; -EPROTO: the answer is malformed */
	uint32_t ttl_s;
	struct srv_record
		*records; /* in the answer's order; the callee's to sort, and gone after it */
	size_t n_records;
};
typedef void (*resolver_srv_fn)(const struct resolved_srv *resolved, void *arg);
/* The SRV records of a name, likewise; files are not looked at. */
int resolver_ask_srv(struct resolver *resolver, const char *name, resolver_srv_fn fn, void *arg);

struct resolved_message {
	int r;               /* as for addresses */
	struct span message; /* as it came, with r = 0; gone after fn */
};
typedef void (*resolver_message_fn)(const struct resolved_message *resolved, void *arg);
/* Records of any type, for who can read them; files are not looked at. */
int resolver_ask_message(struct resolver *resolver, const char *name, uint16_t type,
			 resolver_message_fn fn, void *arg);

/* Whoever asked with this arg has gone: no fn runs for it any more. */
void resolver_forget(struct resolver *resolver, const void *arg);
/* How long an answer holds: its TTL, at least a second, at most max_ttl_ms. */
int64_t resolver_ttl_ms(uint32_t ttl_s, int64_t max_ttl_ms);
