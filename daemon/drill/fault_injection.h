/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_injection: injects a drill's fault on this member. It serves /drill/fault, polls the lease,
 * and disrupts sockets and gossip; hooks do the rest. Control thread only.
 */
#pragma once

#include "cluster/conf/cluster_conf.h"
#include "cluster/rpc/rpc_client.h"
#include "core/admin/admin.h"
#include "daemon/drill/fault_lease.h"

struct fault_injector;

/* Supplied by the edge or the GTM, and borrowed until fault_injector_free(). */
struct fault_hooks {
	struct rpc *calls; /* also gives the loop, admin port and cluster */
	struct sock_registry *socks;
	/* Returns the current configuration. */
	const struct drills_conf *(*conf)(void *arg);
	/* Returns why the fault does not apply to this member, or NULL. It may set `notice_ms`. */
	const char *(*validate)(struct fault_spec *spec, void *arg);
	/* Applies `drains` and `level` every 100 ms, and zeros at the end. Errors are retried. */
	int (*apply)(const struct fault_effect *effect, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int fault_injector_new(const struct fault_hooks *hooks, struct fault_injector **ret_inj);
/* On a stop or an upgrade, closing ends the fault and refuses new ones. Call it before freeing
 * anything that the hooks use. Both functions accept NULL. */
void fault_injector_close(struct fault_injector *inj);
void fault_injector_free(struct fault_injector *inj);

/* Ends the fault if it belongs to the drill `id`. */
void fault_injector_end(struct fault_injector *inj, const char *id, const char *why);
/* Returns the fault, or JSON null. Owned by the caller. */
json_t *fault_injector_to_json(const struct fault_injector *inj);

/* Parses the request's query. Returns false after answering with the error. */
bool fault_spec_from_query(struct admin_request *request, struct fault_spec *ret_spec);
