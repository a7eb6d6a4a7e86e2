/* SPDX-License-Identifier: Apache-2.0
 *
 * manager: sees to it that the files of an edge's certificates by ACME are there and fresh: it
 * orders when it is our turn, fetches what another edge has ordered, and hands ours to those that
 * serve the same. The whole door to this folder. Control thread. docs/internals/acme.md
 */
#pragma once

#include "cluster/rpc/rpc_client.h"
#include "edge/acme/acme_conf.h"

#define ACME_BUNDLE_PAGE "/certificates/sealed"

struct acme_keeper;

struct acme_keeper_setup { /* borrowed for its life */
	struct loop *loop;
	const char *node;
	struct cluster *cluster;  /* NULL: we are alone */
	struct view *const *view; /* the program's, which may have none: NULL */
	struct calls *calls;
	void (*on_files)(void *arg); /* one has changed */
	void (*on_tokens)(struct snapshot *tokens,
			  void *arg); /* edge/acme/http01_tokens.h; borrowed */
	void *arg;
};
/* Errors: -ENOMEM, -EIO. */
int acme_keeper_new(const struct acme_keeper_setup *setup, struct acme_keeper **ret_keeper);
void acme_keeper_free(struct acme_keeper *keeper); /* NULL is fine */
/* These from now on; what is under way for one that stays the same goes on. A reference is taken to
 * `owner`, in which `conf` lives. */
void acme_keeper_set(struct acme_keeper *keeper, const struct acme_conf *conf,
		     struct snapshot *owner);
/* Files may have been changed by somebody else: ours are put back. */
void acme_keeper_mend(struct acme_keeper *keeper);

/* How it stands with each. Owned by the caller. */
json_t *acme_keeper_json(const struct acme_keeper *keeper);
/* POST ?name=: an operator wants a new one now, whose turn it may be, and whatever has failed. */
void acme_keeper_renew(struct acme_keeper *keeper, struct admin_request *request);
/* POST ACME_BUNDLE_PAGE: another edge asks for a bundle. */
void acme_keeper_hand_out(struct acme_keeper *keeper, struct admin_request *request);
