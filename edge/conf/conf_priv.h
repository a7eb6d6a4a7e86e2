/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_priv: the sections that the tables in edge/conf/ take from one another.
 */
#pragma once

#include "edge/conf/edge_conf.h"

enum { S = 1000, DAY_MS = 86400 * S };

extern const struct conf_choice tls_versions[]; /* conf_listeners.c */

extern const struct conf_section access_log_section;                       /* conf_access_log.c */
extern const struct conf_section tracing_section;                          /* conf_tracing.c */
extern const struct conf_section listener_section, tls_section;            /* conf_listeners.c */
extern const struct conf_section acme_section;                             /* conf_acme.c */
extern const struct conf_section tcp_section;                              /* conf_tcp.c */
extern const struct conf_choice balance_policies[];                        /* conf_balance.c */
extern const struct conf_section pool_hash_section, pool_sticky_section;   /* conf_balance.c */
extern const struct conf_section discover_section;                         /* conf_discover.c */
extern const struct conf_section pool_queue_section, pool_retry_section;   /* conf_retry.c */
extern const struct conf_section pool_hedge_section, pool_breaker_section; /* conf_retry.c */
extern const struct conf_section health_check_section;                     /* conf_health.c */
extern const struct conf_section outliers_section;                         /* conf_outliers.c */
extern const struct conf_section pool_section;                             /* conf_pools.c */
extern const struct conf_section store_section, cache_section;             /* conf_cache.c */
extern const struct conf_section map_section;                              /* conf_maps.c */
extern const struct conf_section files_section;                            /* conf_files.c */
extern const struct conf_section service_section, error_page_section;      /* conf_services.c */
extern const struct conf_section compress_section;                         /* conf_compress.c */
extern const struct conf_section guard_section;                            /* conf_guards.c */
extern const struct conf_section guard_access_section;                     /* conf_guard_access.c */
extern const struct conf_section limit_section;                            /* conf_guard_limit.c */
extern const struct conf_choice security_sets[];                           /* conf_polish.c */
extern const struct conf_section cors_section, cookies_section;            /* conf_polish.c */
extern const struct conf_section basic_section;                            /* conf_guard_basic.c */
extern const struct conf_section jwt_section;                              /* conf_guard_jwt.c */
extern const struct conf_section signed_section;                           /* conf_guard_signed.c */
extern const struct conf_section route_section, match_headers_section;     /* conf_routes.c */
extern const struct conf_section ask_section;                              /* conf_guard_ask.c */
extern const struct conf_section waf_section;                              /* conf_guard_waf.c */
extern const struct conf_section request_headers_section,
	response_headers_section;          /* conf_fields.c */
extern const struct conf_choice schemes[]; /* conf_redirect.c */
extern const struct conf_section rewrite_section, split_section,
	mirror_section;                            /* conf_rewrite.c */
extern const struct conf_section redirect_section; /* conf_redirect.c */

/* Of a struct with a `struct polish_conf polish`. */
/* clang-format off */
#define POLISH_KEYS(type_)                                                                                                                                              \
	{ .name = "security_headers", .type = CONF_TYPE_CHOICE, .offset = offsetof(type_, polish.security_headers), .choices = security_sets,                           \
	  .help = "Adds a preset of security headers, except those that the origin sends. `basic` suits most sites; `strict` also blocks framing, inline scripts and content from other sites. A route's setting overrides its service's." }, \
	{ .name = "cors", .type = CONF_TYPE_SECTION, .offset = offsetof(type_, polish.cors), .set_offset = offsetof(type_, polish.cors.set), .section = &cors_section,   \
	  .help = "Cross-origin resource sharing (CORS) policy. A route's policy replaces its service's." },                                                                        \
	{ .name = "cookies", .type = CONF_TYPE_SECTION, .offset = offsetof(type_, polish.cookies), .set_offset = offsetof(type_, polish.cookies.set), .section = &cookies_section, \
	  .help = "Security attributes for all cookies in responses. A route's section replaces its service's." },                                                                                 \
	{ .name = "hide_server", .type = CONF_TYPE_BOOL, .offset = offsetof(type_, polish.hide_server), .initial = "false",                                             \
	  .set_offset = offsetof(type_, polish.hide_server_set),                                                                                                        \
	  .help = "Removes `Server`, `X-Powered-By`, `X-AspNet-Version` and `X-AspNetMvc-Version` from responses. A route's setting overrides its service's." }
/* clang-format on */
