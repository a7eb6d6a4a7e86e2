/* SPDX-License-Identifier: Apache-2.0
 *
 * fault_injection: where a member takes a drill's fault: the page /drill/fault, the asking for the
 * lease, and what is done to sockets and gossip. The rest is the program's. The control thread.
 */
#pragma once

#include "cluster/conf/cluster_conf.h"
#include "cluster/rpc/rpc_client.h"
#include "core/admin/admin.h"
#include "daemon/drill/fault_lease.h"

struct fault_point;

/* The program. All is borrowed for the point's life. */
struct fault_host {
	struct calls *calls; /* with its loop, admin port and cluster */
	struct sock_registry *socks;
	/* As the configuration is now. */
	const struct drills_conf *(*conf)(void *arg);
	/* Why that order makes no sense here, or NULL. It may set the notice of a stop. */
	const char *(*judge)(struct fault_order *order, void *arg);
	/* Makes `drains` and `dose` true: ten times a second, and with zeros at the end. After an
	 * error it is called again. */
	int (*suffer)(const struct fault_effect *effect, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int fault_point_new(const struct fault_host *host, struct fault_point **ret_point);
/* The process stops, or has a successor: its fault ends, and it takes no other. Before anything of
 * the host goes. NULL is fine for both. */
void fault_point_close(struct fault_point *point);
void fault_point_free(struct fault_point *point);

/* Ends the fault, if it is of that drill. */
void fault_point_end(struct fault_point *point, const char *id, const char *why);
/* The fault, or null. Owned by the caller. */
json_t *fault_point_to_json(const struct fault_point *point);

/* From a request's query. False: it was answered with what is wrong. */
bool fault_order_of_request(struct admin_request *request, struct fault_order *ret_order);
