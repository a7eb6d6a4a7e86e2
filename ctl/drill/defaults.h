/* SPDX-License-Identifier: Apache-2.0
 *
 * defaults: fills in what a drill file leaves to the cluster: the target, the URL, the resolvers
 * and the observers. It changes nothing in the cluster, and blocks.
 */
#pragma once

#include "ctl/drill/drill_file.h"
#include "ctl/drill/json_read.h"

struct discovery {
	struct conf *conf;   /* holds the drill and what is added to it */
	struct drill *drill; /* has passed drill_check() */
	const char *gtm;     /* the conductor's */
	const char *target;  /* from --target; NULL: not given */
};

/* *ret_settings is the GTM's /drill/settings, with that of one edge as "edge". It is owned by the
 * caller, and NULL if the GTM is too old for that page and the drill does not need it. Returns enum
 * command_exit; errors are printed. */
int discover(struct ctl *ctl, const struct discovery *discovery, json_t **ret_settings);
