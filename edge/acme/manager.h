/* SPDX-License-Identifier: Apache-2.0
 *
 * manager: keeps an edge's ACME certificate files present and renewed. It orders certificates when
 * elected, fetches those that other edges have ordered, and shares its own with edges that serve
 * the same ones. Control thread. docs/internals/acme.md
 */
#pragma once

#include "cluster/rpc/rpc_client.h"
#include "edge/acme/acme_conf.h"

#define ACME_BUNDLE_PAGE "/certificates/sealed"

struct acme_keeper;

struct acme_keeper_setup { /* borrowed for the manager's lifetime */
	struct loop *loop;
	const char *node;
	struct cluster *cluster;  /* NULL: a standalone edge */
	struct view *const *view; /* points to the daemon's view, which may be NULL */
	struct calls *calls;
	void (*on_files)(void *arg); /* a certificate file has changed */
	void (*on_tokens)(struct snapshot *tokens,
			  void *arg); /* edge/acme/http01_tokens.h; borrowed */
	void *arg;
};
/* Errors: -ENOMEM, -EIO. */
int acme_keeper_new(const struct acme_keeper_setup *setup, struct acme_keeper **ret_keeper);
void acme_keeper_free(struct acme_keeper *keeper); /* accepts NULL */
/* Applies a configuration. Work on unchanged certificates continues. Takes a reference to `owner`,
 * which holds `conf`. */
void acme_keeper_set(struct acme_keeper *keeper, const struct acme_conf *conf,
		     struct snapshot *owner);
/* Rewrites certificate files that another program has changed or removed. */
void acme_keeper_mend(struct acme_keeper *keeper);

/* Returns the status of each certificate. The caller owns the result. */
json_t *acme_keeper_json(const struct acme_keeper *keeper);
/* POST ?name=: orders a certificate now, regardless of the election and of any backoff. */
void acme_keeper_renew(struct acme_keeper *keeper, struct admin_request *request);
/* POST ACME_BUNDLE_ROUTE: sends a bundle to another edge. */
void acme_keeper_hand_out(struct acme_keeper *keeper, struct admin_request *request);
