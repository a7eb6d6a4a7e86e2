/* SPDX-License-Identifier: Apache-2.0
 *
 * host_table: selects the service for a host name and a listener, in nginx's order: an exact name,
 * the longest leading wildcard, the longest trailing wildcard, the first regular expression, then
 * "*". Services that are bound to other listeners are skipped.
 *
 * `*.example.com` matches names at any depth below example.com, but not example.com itself. As in
 * nginx, `.example.com` matches both and `_` means "*"; explicit hosts take precedence over these
 * two. A table is immutable once filled; any thread.
 */
#pragma once

#include "edge/route/virtual_hosts.h"

struct host_table;

int host_table_new(struct host_table **ret_table); /* Errors: -ENOMEM. */
void host_table_free(struct host_table *table);    /* accepts NULL */
/* Adds the hosts of a checked service, which is borrowed. Errors: -ENOMEM, -EINVAL. */
int host_table_add(struct host_table *table, const struct service *service);
/* As service_find(). */
const struct service *host_table_find(const struct host_table *table, struct span host,
				      struct span listener, struct regex_scratch *scratch);

/* Tests whether a host of the configuration is a regular expression or a trailing wildcard. */
static inline bool host_is_open_ended(const char *host)
{
	return host[0] == '~' || span_ends(span_str(host), SPAN_LIT(".*"));
}
/* An empty name stands for an unknown listener, which only a service without `listeners` uses. */
bool service_uses_listener(const struct service_conf *service, struct span listener);
