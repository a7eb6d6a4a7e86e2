/* SPDX-License-Identifier: Apache-2.0
 *
 * service_listener_checks: checks of a service's `listeners`, and of hosts that depend on them.
 */
#pragma once

#include "edge/conf/conf_priv.h"
#include "edge/route/virtual_hosts.h"

/* The hosts that services have listed, with their listeners. Starts zeroed. */
struct host_claims {
	struct name_set *any, *unbound, *on_listener;
};
void host_claims_fini(struct host_claims *claims);
/* Tests whether the host is claimed on one of the listeners of `service`. */
bool host_claims_overlap(struct conf *conf, const struct host_claims *claims,
			 const struct service_conf *service, struct span host);
/* `host` must live as long as `claims`. Returns false if it overlaps an earlier claim. */
bool host_claims_add(struct conf *conf, struct host_claims *claims,
		     const struct service_conf *service, struct span host);

/* Checks a host that begins with "~". */
void host_regex_check(struct conf *conf, const char *const *host);
void service_listeners_check(struct conf *conf, const struct edge_conf *edge,
			     const struct service_conf *service);
/* Tests whether the service is reachable on a listener that terminates TLS. */
bool service_has_tls_listener(const struct edge_conf *edge, const struct service_conf *service);
/* Warns of listeners without a service, and of `https_only` without an HTTP listener. */
void service_listeners_warn(struct conf *conf, const struct edge_conf *edge);
/* For a service that has only `pools`: its guards must be those of the listeners that use them. */
void service_tcp_guards_check(struct conf *conf, const struct edge_conf *edge,
			      const struct service_conf *service);
