/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd_revision_pointer: the etcd key that holds the ID of the latest submitted revision. A writer
 * moves it by compare-and-swap, and only if its coordinator has seen that revision end. So of
 * several writers, even on both sides of a partition, only one can submit.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"
#include "ctl/rollout/rollout_yaml_settings.h"

enum { POINTER_VALUE_MAX = 17 }; /* an ID in hexadecimal, and its NUL */
enum { POINTER_PASSWORD_MAX = 1024 };

struct revision_pointer {
	const struct pointer_conf *conf;
	bool may_reset;  /* --reset-pointer: replace an ID that the coordinator does not know */
	bool is_foreign; /* `conf` must not choose a file or variable of this host as the password
			  */

	/* Set by revision_pointer_claim(). */
	size_t endpoint;
	const char *user; /* NULL: no login */
	char password[POINTER_PASSWORD_MAX];
	char previous[POINTER_VALUE_MAX]; /* empty: the key was absent */
	char claimed[POINTER_VALUE_MAX];
};

/* Prints any error, and returns enum command_exit. Updates the client's state. Both functions do
 * nothing without an `etcd` section. */
int revision_pointer_claim(struct revision_pointer *pointer, struct rollout_client *client,
			   uint64_t id);
/* Moves the pointer back, for a revision that the cluster has not accepted. Warns on failure. */
void revision_pointer_release(struct revision_pointer *pointer, struct ctl *ctl);
