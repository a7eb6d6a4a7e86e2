/* SPDX-License-Identifier: Apache-2.0
 *
 * warn: warnings about settings that are valid but have no effect, or not the intended one. Each
 * names the cause and the remedy. Those that take a whole section need a configuration without
 * errors.
 */
#pragma once

#include "edge/conf/check_priv.h"

/* What the listeners together can receive. */
struct listener_summary {
	bool has_http;  /* with or without TLS */
	bool has_https; /* terminated here */
	bool has_client_certificates;
	bool may_be_secure; /* a request can count as HTTPS, also behind a trusted proxy */
};
struct listener_summary listeners_summarize(const struct edge_conf *edge);

void listeners_warn(struct conf *conf, const struct edge_conf *edge);
void services_warn_ignored(struct conf *conf, const struct edge_conf *edge);
void route_warn(struct conf *conf, const struct listener_summary *listeners,
		const struct service_conf *service, const struct route_conf *route);
void cache_warn(struct conf *conf, const struct route_conf *route);
void headers_warn(struct conf *conf, const struct fields_conf *headers);
void polish_warn(struct conf *conf, const struct listener_summary *listeners,
		 const struct polish_conf *polish);
void maps_warn(struct conf *conf, const struct edge_conf *edge);
/* Variables that are always empty. Also marks the maps that the template uses. */
void variables_warn(struct conf *conf, const struct var_template *template,
		    const char *const *text);
/* Variables whose name is probably longer than the template's syntax allows. */
void variable_names_warn(struct conf *conf, const char *const *text);
/* If this error of var_compile() is about one of nginx's variables, adds the remedy to it.
 * `has_captures`: $1 stands for a group of the route's path. */
bool unknown_variable_explain(char *error, bool has_captures);
/* A regular expression with nginx's operator, or with the delimiters of Perl or JavaScript. */
void regex_syntax_warn(struct conf *conf, const char *const *regex);
/* The same for the variables that depend on the route. */
void route_variables_warn(struct conf *conf, const struct route_conf *route);
/* Pools, stores and maps that nothing refers to. After maps_warn(). */
void unused_warn(struct conf *conf, const struct edge_conf *edge);

/* For a duration that is used in whole seconds. */
void seconds_warn(struct conf *conf, const int64_t *value_ms);
/* For names in which only a final asterisk is a wildcard. */
void wildcards_warn(struct conf *conf, const char *const *names, size_t n);
/* Whether a client could send this text as its Host. *ret_port is 0 if it has none. */
bool authority_is_valid(struct span text, uint16_t *ret_port);
