/* SPDX-License-Identifier: Apache-2.0
 *
 * renewal_routes: the admin routes with which members renew their certificates. Both are reads,
 * because a reporter forwards nothing else, and because a GTM keeps no record of a renewal.
 *
 *     GET /identity/renewer?turn=N      any member: the name of a live GTM, in rotation
 *     GET /identity/renewal?request=R   a GTM: the new certificate (renewal_request.h)
 *
 * Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

#define RENEWER_PATH "/identity/renewer"
#define RENEWAL_PATH "/identity/renewal"

struct renewal_routes {
	const struct feature_env *env;
	struct verify_key *ca; /* owned; NULL until the cluster has started */
};
/* `routes` is borrowed until the admin API closes. Errors: -ENOMEM. */
int renewal_routes_add(struct renewal_routes *routes);
