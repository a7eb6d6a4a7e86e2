/* SPDX-License-Identifier: Apache-2.0
 *
 * service: which service a host belongs to. An exact name wins over a wildcard, a longer wildcard
 * over a shorter, and "*" takes what is left. `*.example.com` fits every name below example.com, at
 * any depth, and not example.com itself. As in nginx, `.example.com` is both and `_` is "*"; these
 * two yield to hosts that are spelled out. A map is built once and then only read: any thread.
 */
#pragma once

#include "edge/route/error_page.h"
#include "edge/route/route.h"

struct hsts_conf {
	bool set;
	int64_t max_age_ms;
	bool include_subdomains, preload;
};

struct service_conf {
	const char *name; /* by which GTM steers */
	const char **hosts;
	size_t n_hosts;
	struct route_conf *routes;
	size_t n_routes;
	const char *
		*pools; /* that listeners of `tcp` use for it; hosts and routes may be missing */
	size_t n_pools;
	uint64_t max_body_bytes; /* of a request; 0: no limit */
	bool trace;              /* TRACE is handed on */
	bool access_log;         /* its requests have lines there, if their route does not say */
	const char **guards;     /* by name: of all its routes */
	size_t n_guards;
	struct hsts_conf hsts; /* RFC 6797 */
	bool https_only;
	bool ignore_client_abort; /* an HTTP/1 client's FIN never cancels its origin request */
	struct service_capacity {
		uint32_t requests_per_second; /* 0: no limit but the edge's */
	} capacity;
	bool rescue;              /* its requests go to other edges, and come from them */
	bool error_steering;      /* its failed requests are reported to the cluster */
	int64_t stall_timeout_ms; /* 0: waiting is no failure */
	bool stall_timeout_set, degraded_below_set;
	struct fields_conf request_headers, response_headers; /* before its routes' */
	struct polish_conf polish;                            /* where a route does not say it */
	struct error_page_conf *error_pages;
	size_t n_error_pages;
	uint32_t degraded_below_pct, down_below_pct; /* of the capacity of its origins */
};

struct service {
	const struct service_conf *conf;                 /* borrowed */
	struct span hsts;                                /* the field's value; empty: none */
	struct fields *request_fields, *response_fields; /* owned; NULL: they stay */
	struct var_template *choosing;                   /* owned; as a route's */
	struct polish *polish;                           /* owned; of what no route is for */
	struct route_table routes;
};

struct service_map;

/* The configuration is borrowed and was checked. Errors: -ENOMEM, -EINVAL. */
int service_map_new(const struct service_conf *confs, size_t n_confs,
		    const struct route_pools *pools, struct service_map **ret_map);
void service_map_free(struct service_map *map); /* NULL is fine */
/* In the order of the configuration; NULL past the end. */
const struct service *service_at(const struct service_map *map, size_t i);
/* `host` in lower case, without port or trailing dot; may be empty. NULL: nobody serves it. */
const struct service *service_find(const struct service_map *map, struct span host);
