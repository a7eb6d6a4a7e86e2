/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_conf: the settings of one origin server, whether configured or discovered, and of the
 * discovery sources. All users borrow them from the configuration.
 */
#pragma once

#include "core/conf/conf.h"

struct origin_conf {
	const char *address;      /* host:port, or unix:/path */
	uint32_t weight;          /* 0: gets no new clients */
	uint32_t max_connections; /* requests in flight on all workers; 0: no limit */
	const char *zone;         /* NULL: local to every zone */
	uint32_t check_port;      /* 0: as `health_check` says */
	bool backup;
};
extern const struct conf_section origin_section;
extern const struct conf_section discovered_origin_section; /* refuses Unix sockets */

/* The path in an origin's address; NULL: it is no Unix socket, or `address` is NULL. */
static inline const char *origin_socket_path(const char *address)
{
	return span_starts(span_str(address), SPAN_LIT("unix:/")) ? address + strlen("unix:")
								  : NULL;
}

/* The contents of a server-list file. */
struct origin_list_conf {
	struct origin_conf *origins;
	size_t n_origins;
};
extern const struct conf_section origin_list_section;

struct registry_tls_conf {
	const char *ca;                /* file; NULL: the system's */
	const char *certificate, *key; /* client's; NULL: none, and key in the same file */
};

/* Whether TLS is configured, but the URL would connect without it. `url` may be NULL. */
static inline bool registry_tls_is_bypassed(const struct registry_tls_conf *tls, const char *url)
{
	return (tls->ca || tls->certificate || tls->key) &&
	       span_starts(span_str(url), SPAN_LIT("http://"));
}

struct etcd_conf {
	bool set;
	const char **endpoints;
	size_t n_endpoints;
	const char *prefix;
	const char *user, *password;
	struct registry_tls_conf tls;
};

enum kubernetes_family {
	KUBERNETES_FAMILY_AUTO,
	KUBERNETES_FAMILY_IPV4,
	KUBERNETES_FAMILY_IPV6,
	KUBERNETES_FAMILY_BOTH,
};

/* A NULL string is taken from the pod's environment. */
struct kubernetes_conf {
	bool set;
	const char *service;
	const char *name_space;
	const char *port; /* name or number; NULL: the only TCP port */
	int ip_family;    /* enum kubernetes_family */
	const char *server, *token_file;
	struct registry_tls_conf tls;
};

/* Exactly one source is set; the others are NULL or unset. */
struct discover_conf {
	bool set;
	uint32_t min_servers; /* a shorter list is rejected while a longer one is known */
	const char *file;     /* or a directory */
	const char *srv;
	struct etcd_conf etcd;
	struct kubernetes_conf kubernetes;
};
