/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_conf: what is said of a server behind us, be it by the configuration or by whoever else
 * knows of it, and where else to hear of servers. Borrowed from the configuration by all that use
 * it.
 */
#pragma once

#include "core/conf/conf.h"

struct origin_conf {
	const char *address;      /* host:port */
	uint32_t weight;          /* 0: no new client gets it */
	uint32_t max_connections; /* requests in hand, over all workers; 0: any */
	const char *zone;         /* NULL: near to all */
	bool backup;
};
extern const struct conf_section origin_section; /* the same keys wherever a server is written */

/* What a file of them says. */
struct origin_list_conf {
	struct origin_conf *origins;
	size_t n_origins;
};
extern const struct conf_section origin_list_section;

/* How a registry is reached. */
struct registry_tls_conf {
	const char *ca;                /* file; NULL: the system's */
	const char *certificate, *key; /* ours; NULL: none, and the key beside it */
};

struct etcd_conf {
	bool set;
	const char **endpoints;
	size_t n_endpoints;
	const char *prefix; /* of the keys */
	const char *user, *password;
	struct registry_tls_conf tls;
};

enum kubernetes_family {
	KUBERNETES_FAMILY_AUTO,
	KUBERNETES_FAMILY_IPV4,
	KUBERNETES_FAMILY_IPV6,
	KUBERNETES_FAMILY_BOTH,
};

/* NULL: what a pod is told of its cluster. */
struct kubernetes_conf {
	bool set;
	const char *service;
	const char *name_space;
	const char *port; /* name or number; NULL: the only TCP port */
	int ip_family;    /* enum kubernetes_family */
	const char *server, *token_file;
	struct registry_tls_conf tls;
};

/* One source, whichever is given. */
struct discover_conf {
	bool set;
	uint32_t min_servers; /* a list with fewer is not believed while one with more is known */
	const char *file;     /* or folder; NULL: none, as with all of them */
	const char *srv;      /* a name that has SRV records */
	struct etcd_conf etcd;
	struct kubernetes_conf kubernetes;
};
