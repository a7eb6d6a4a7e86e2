/* SPDX-License-Identifier: Apache-2.0
 *
 * client_script: what the probing clients of one vantage point do, and its form on the way to a
 * member. Pure.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/json.h"

enum {
	SCRIPT_MAX_CLIENTS = 50, /* each is a handshake a second on a member's control thread */
	SCRIPT_MIN_TIMEOUT_MS = 100,
	SCRIPT_MAX_TIMEOUT_MS = 10000,
	SCRIPT_MAX_CA_BYTES = 64 * 1024,
	SCRIPT_MAX_BYTES = 96 * 1024,
};

struct script_place {
	char host[254];
	uint16_t port;
};
/* Of `http[s]://name[:port][/path]`. False: it is no such URL. */
bool script_place_parse(const char *url, struct script_place *ret_place);

/* Its strings are borrowed. */
struct script {
	const char *url;
	const char *resolvers; /* as in resolver_conf; NULL: the system's */
	const char *ca_pem;    /* NULL: the system's authorities */
	const char *expect;    /* in the beginning of the body; NULL: anything */
	struct prefix subnet;  /* where the clients say that they are; len 0: they do not say */
	bool ipv6;
	bool skip_verify;  /* the server's certificate is not verified */
	bool bypass_cache; /* each request gets a unique query parameter */
	uint32_t n_clients;
	int64_t timeout_ms; /* of a visit, from its question to its last byte */
	int64_t max_age_ms; /* 0: any */
};

json_t *script_to_json(const struct script *script); /* NULL: no memory, or no UTF-8 */
/* Borrows from `json`. False: it is none, or asks for too much. */
bool script_from_json(json_t *json, struct script *ret_script);
/* Each client has a /24 or /56 of its own, as far as the script's subnet has so many. */
struct prefix script_subnet_of(const struct script *script, uint32_t client);
