/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_defaults: discovers the target, URL, resolvers and observers that a drill file omits. It
 * blocks, and changes nothing in the cluster.
 */
#pragma once

#include "ctl/drill/drill_file.h"
#include "ctl/drill/json_read.h"

struct discovery {
	struct conf *conf;   /* owns the drill and the discovered values */
	struct drill *drill; /* has passed drill_check() */
	const char *gtm;     /* the coordinating GTM */
	const char *target;  /* from --target, or NULL */
};

/* The caller owns *ret_settings: the GTM's /drill/settings, with one edge's as "edge". It is NULL
 * if that request fails and the drill needs none. Returns enum command_exit; prints errors.
 */
int defaults_discover(struct ctl *ctl, const struct discovery *discovery, json_t **ret_settings);
