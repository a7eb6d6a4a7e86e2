/* SPDX-License-Identifier: Apache-2.0
 *
 * feature: the interface of the control-plane features that the edge and the GTM share, such as
 * rollouts and certificate renewal. A feature has private state, and one row in
 * daemon/lifecycle/feature_table.c. Control thread only.
 */
#pragma once

#include "cluster/rpc/rpc_client.h"
#include "core/event/snapshot.h"
#include "core/process/config_reload.h"

struct rollout_log;
struct feature_hooks; /* daemon/feature/feature_hooks.h */

/* Everything is borrowed until close(). */
struct feature_env {
	struct loop *loop;
	struct mailbox *mailbox; /* the control thread's */
	struct admin *admin;
	struct rpc *rpc;
	struct reload *reload;
	enum member_role role;
	const struct conf *conf; /* the configuration at start-up */
	const struct node_conf *node;
	const struct cluster_conf *cluster_conf; /* NULL: standalone */
	const char *state_dir;                   /* NULL: none */
	bool is_upgrade;                         /* this process replaces a running one */
	/* These point to the daemon's variables, which are NULL while it has no cluster or view. */
	struct cluster *const *cluster;
	struct view *const *view;
	const struct rollout_log **rollout_log; /* the rollout feature sets it; else NULL */
	/* Each worker gets a reference to the snapshot, and drops it after its earlier mail. */
	void (*pass_through_workers)(const struct feature_env *env, struct snapshot *snapshot);
	const struct feature_hooks *hooks;
	void *arg; /* for the hooks */
};

/* Only open() and close() are required. An error ends the start-up. */
struct feature {
	/* Runs after the privilege drop, and adds the admin routes. *ret_state NULL: the feature is
	 * off, and no other hook runs. */
	int (*open)(const struct feature_env *env, void **ret_state);
	int (*joined)(void *state); /* the cluster has started; no view has arrived */
	void (*view_changed)(void *state);
	/* Before the new process of a binary upgrade gets the sockets. Ordinary state needs no
	 * hook: see core/state/saved_state.h. */
	void (*upgrade_begins)(void *state);
	/* At shutdown or after a binary upgrade, while the cluster and the admin API are still
	 * open. It cancels its RPCs and completes its deferred responses. */
	void (*close)(void *state);
};
