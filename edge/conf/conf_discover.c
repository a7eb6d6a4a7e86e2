/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_discover: `pools[].discover`: one source, and what is believed of it.
 */
#include "edge/conf/conf_priv.h"
#include "edge/discover/discover.h"

/* clang-format off */
static const struct conf_key registry_tls_keys[] = {
	CONF_PATH(struct registry_tls_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file of the CA certificates that verify the registry. Without it, the system's CAs are used."),
	CONF_PATH(struct registry_tls_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file of the client certificate, for a registry that requires one."),
	CONF_PATH(struct registry_tls_conf, key, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file of the client certificate's private key. Without it, the key is read from the `certificate` file."),
	CONF_END
};
static const struct conf_section registry_tls_section = {
	.name = "pools[].discover.tls", .struct_size = sizeof(struct registry_tls_conf), .keys = registry_tls_keys,
	.help = "TLS settings for an etcd or Kubernetes URL that begins with `https`.",
};

static const struct conf_key etcd_keys[] = {
	CONF_LIST_OF(struct etcd_conf, endpoints, n_endpoints, CONF_TYPE_STRING, CONF_REQUIRED, "The URLs of the etcd members, such as `https://etcd-1.internal:2379`. When one fails, the next is used."),
	CONF_STRING (struct etcd_conf, prefix, CONF_REQUIRED, CONF_NO_INITIAL, "The key prefix to watch, such as `/services/app/`. Each value is an address such as `10.0.0.11:8080`, or a JSON object with the keys of `origins`."),
	CONF_STRING (struct etcd_conf, user, CONF_OPTIONAL, CONF_NO_INITIAL, "The user name for etcd authentication. Without it, the edge does not log in."),
	CONF_STRING (struct etcd_conf, password, CONF_OPTIONAL, CONF_NO_INITIAL, "The password of `user`, for etcd authentication."),
	CONF_SECTION(struct etcd_conf, tls, &registry_tls_section, CONF_OPTIONAL, "The CA and the client certificate for connections to etcd."),
	CONF_END
};
static const struct conf_section etcd_section = {
	.name = "pools[].discover.etcd", .struct_size = sizeof(struct etcd_conf), .keys = etcd_keys,
	.help = "Discovers origins from the keys below a prefix in etcd 3.4 or later.",
};

static const struct conf_choice ip_families[] = {
	{ "auto", KUBERNETES_FAMILY_AUTO }, { "ipv4", KUBERNETES_FAMILY_IPV4 }, { "ipv6", KUBERNETES_FAMILY_IPV6 }, { "both", KUBERNETES_FAMILY_BOTH }, { NULL, 0 },
};
static const struct conf_key kubernetes_keys[] = {
	CONF_STRING (struct kubernetes_conf, service, CONF_REQUIRED, CONF_NO_INITIAL, "The name of the Kubernetes Service whose ready pods become origins."),
	{ .name = "namespace", .type = CONF_TYPE_STRING, .offset = offsetof(struct kubernetes_conf, name_space), .help = "The namespace of the Service. Without it, the namespace of the edge's own pod is used." },
	CONF_STRING (struct kubernetes_conf, port, CONF_OPTIONAL, CONF_NO_INITIAL, "The name of a TCP port of the Service, or its number on the pods (`targetPort`). Required if the Service has several TCP ports. UDP and SCTP ports are ignored."),
	CONF_CHOICE (struct kubernetes_conf, ip_family, ip_families, "auto", "Which addresses of a dual-stack Service are used. `auto` uses IPv4 if the pods have it, and otherwise IPv6. With `both`, each pod counts as two origins."),
	CONF_STRING (struct kubernetes_conf, server, CONF_OPTIONAL, CONF_NO_INITIAL, "The URL of the Kubernetes API server. Without it, the edge uses the cluster that its pod runs in."),
	CONF_PATH   (struct kubernetes_conf, token_file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file with the bearer token for the API server, read for each request. Without it, the token of the pod's service account is used."),
	CONF_SECTION(struct kubernetes_conf, tls, &registry_tls_section, CONF_OPTIONAL, "The CA and the client certificate for the API server. Without `server`, `ca` defaults to the CA of the pod's service account."),
	CONF_END
};
static const struct conf_section kubernetes_section = {
	.name = "pools[].discover.kubernetes", .struct_size = sizeof(struct kubernetes_conf), .keys = kubernetes_keys,
	.help = "Discovers origins from the ready pods in the EndpointSlices of a Kubernetes Service.",
};

static const struct conf_key discover_keys[] = {
	CONF_PATH (struct discover_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "A YAML or JSON file with an `origins` list, or a directory of such files. The edge reads it again when it changes."),
	CONF_STRING(struct discover_conf, srv, CONF_OPTIONAL, CONF_NO_INITIAL, "A DNS name, such as `_http._tcp.app.example` or `app.service.consul`, whose SRV records list the origins. It is resolved again when the TTL expires."),
	CONF_SECTION_OPTIONAL(struct discover_conf, etcd, &etcd_section, "Discovers origins from keys in etcd."),
	CONF_SECTION_OPTIONAL(struct discover_conf, kubernetes, &kubernetes_section, "Discovers origins from a Kubernetes Service."),
	CONF_COUNT(struct discover_conf, min_servers, 0, DISCOVER_MAX_SERVERS, "0", "Protects against a wiped registry. A discovered list with fewer origins than this is reported as an error and does not replace a longer list, so removed addresses stay in use. With `kubernetes`, only pods that still exist stay. 0 accepts every list, even an empty one."),
	CONF_END
};
const struct conf_section discover_section = {
	.name = "pools[].discover", .struct_size = sizeof(struct discover_conf), .keys = discover_keys,
	.help = "Service discovery adds origins to those in `origins`. Set exactly one source. If the source fails, the last list stays in use. See docs/guides/proxy/service-discovery.md.",
};
