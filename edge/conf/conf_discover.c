/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_discover: `pools[].discover`: one source, and what is believed of it.
 */
#include "edge/conf/conf_priv.h"
#include "edge/discover/discover.h"

/* clang-format off */
static const struct conf_key registry_tls_keys[] = {
	CONF_PATH(struct registry_tls_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "whom to trust: certificates in a PEM file; none: the system's"),
	CONF_PATH(struct registry_tls_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "ours, for a registry that asks for one"),
	CONF_PATH(struct registry_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "its key; none: it stands in the certificate's file"),
	CONF_END
};
static const struct conf_section registry_tls_section = {
	.name = "pools[].discover.tls", .struct_size = sizeof(struct registry_tls_conf), .keys = registry_tls_keys,
	.help = "TLS to a registry whose URL begins with `https`.",
};

static const struct conf_key etcd_keys[] = {
	CONF_LIST_OF(struct etcd_conf, endpoints, n_endpoints, CONF_TYPE_STRING, CONF_REQUIRED, "its members, `https://etcd-1.internal:2379`; the next is asked when one fails"),
	CONF_STRING (struct etcd_conf, prefix, CONF_REQUIRED, CONF_NO_INITIAL, "of the keys, `/services/app/`: each value is a server, `10.0.0.11:8080`, or an object with the keys of `origins`"),
	CONF_STRING (struct etcd_conf, user, CONF_OPTIONAL, CONF_NO_INITIAL, "to log in as; none: nobody"),
	CONF_STRING (struct etcd_conf, password, CONF_OPTIONAL, CONF_NO_INITIAL, "the user's"),
	CONF_SECTION(struct etcd_conf, tls, &registry_tls_section, CONF_OPTIONAL, "whom to trust, and who we are"),
	CONF_END
};
static const struct conf_section etcd_section = {
	.name = "pools[].discover.etcd", .struct_size = sizeof(struct etcd_conf), .keys = etcd_keys,
	.help = "The keys below a prefix in etcd, version 3.4 or later.",
};

static const struct conf_choice ip_families[] = {
	{ "auto", KUBERNETES_FAMILY_AUTO }, { "ipv4", KUBERNETES_FAMILY_IPV4 }, { "ipv6", KUBERNETES_FAMILY_IPV6 }, { "both", KUBERNETES_FAMILY_BOTH }, { NULL, 0 },
};
static const struct conf_key kubernetes_keys[] = {
	CONF_STRING (struct kubernetes_conf, service, CONF_REQUIRED, CONF_NO_INITIAL, "whose pods are the servers"),
	{ .name = "namespace", .type = CONF_TYPE_STRING, .offset = offsetof(struct kubernetes_conf, name_space), .help = "where it is; none: where we run" },
	CONF_STRING (struct kubernetes_conf, port, CONF_OPTIONAL, CONF_NO_INITIAL, "the name of a TCP port of the Service, or its number on the pods (`targetPort`). Required if the Service has several TCP ports"),
	CONF_CHOICE (struct kubernetes_conf, ip_family, ip_families, "auto", "which addresses of a dual-stack Service are used. `auto`: IPv4 if the pods have it, else IPv6; `both`: each pod counts as two servers"),
	CONF_STRING (struct kubernetes_conf, server, CONF_OPTIONAL, CONF_NO_INITIAL, "the API's URL; none: that of the cluster we run in, with its certificate"),
	CONF_PATH   (struct kubernetes_conf, token_file, CONF_OPTIONAL, CONF_NO_INITIAL, "who we are; none: the service account of our pod. Read for each request"),
	CONF_SECTION(struct kubernetes_conf, tls, &registry_tls_section, CONF_OPTIONAL, "the CA and the client certificate. Without `server`, `ca` defaults to the CA of the pod's service account"),
	CONF_END
};
static const struct conf_section kubernetes_section = {
	.name = "pools[].discover.kubernetes", .struct_size = sizeof(struct kubernetes_conf), .keys = kubernetes_keys,
	.help = "The pods of a service that are ready, by its EndpointSlices.",
};

static const struct conf_key discover_keys[] = {
	CONF_PATH (struct discover_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "a file with a list `origins`, as YAML or JSON, or a folder of such files; read again when it changes"),
	CONF_STRING(struct discover_conf, srv, CONF_OPTIONAL, CONF_NO_INITIAL, "a name such as `_http._tcp.app.example`: its SRV records say hosts, ports, weights, and by their priority who is a backup; asked for again when their TTL is over"),
	CONF_SECTION_OPTIONAL(struct discover_conf, etcd, &etcd_section, "keys in etcd"),
	CONF_SECTION_OPTIONAL(struct discover_conf, kubernetes, &kubernetes_section, "a service of Kubernetes"),
	CONF_COUNT(struct discover_conf, min_servers, 0, DISCOVER_MAX_SERVERS, "0", "a list with fewer servers is reported as an error and does not replace a longer one, so removed addresses stay in use. With `kubernetes`, only pods that still exist stay. 0: every list is applied, and an empty one empties the pool"),
	CONF_END
};
const struct conf_section discover_section = {
	.name = "pools[].discover", .struct_size = sizeof(struct discover_conf), .keys = discover_keys,
	.help = "Servers that come and go while we run, besides `origins`. When the source fails, the last list stays.",
};
