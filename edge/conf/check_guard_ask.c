/* SPDX-License-Identifier: Apache-2.0
 *
 * check_guard_ask: `guards[].ask`.
 */
#include "edge/conf/check_priv.h"

void guard_ask_check(struct conf *conf, const struct edge_conf *edge, const struct ask_conf *ask,
		     struct name **rules)
{
	if (!ask->set)
		return;
	name_check(conf, rules, &ask->name, "rule");
	pool_name_check(conf, edge, &ask->pool);
	path_check(conf, &ask->path, "path");
	if (ask->path && strchr(ask->path, '$'))
		conf_warn(conf, &ask->path,
			  "variables are not expanded in this path; the service finds the client's "
			  "URL "
			  "in X-Forwarded-Uri");
	if (ask->user)
		field_name_check(conf, &ask->user);
	for (size_t i = 0; i < ask->n_claims; i++)
		field_name_check(conf, &ask->claims[i].field);
}
