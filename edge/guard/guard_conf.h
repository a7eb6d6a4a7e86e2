/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_conf: `guards[]`: named sets of rules, to which services and routes refer.
 */
#pragma once

#include "edge/filter/header_rules.h"
#include "edge/log/redact.h"
#include "edge/match/match.h"

/* ---- `access[]`: allow and deny rules ---- */

enum access_action {
	ACCESS_ALLOW,
	ACCESS_DENY,
	ACCESS_EXEMPT, /* allow, and skip the later rules of this guard */
	ACCESS_TARPIT, /* delay, then reject */
	ACCESS_DROP,   /* close the connection without a response */
};

/* The TLS client certificate must match one entry of each list that is set. */
struct access_certificate_conf {
	bool set;
	bool missing; /* matches clients without a certificate; the lists are then empty */
	const char **subjects, **issuers; /* RFC 4514, with one optional "*" wildcard */
	size_t n_subjects, n_issuers;
	const char **fingerprints; /* SHA-256 in hex, with optional colons */
	size_t n_fingerprints;
};

struct access_conf {
	const char *name;
	int action; /* enum access_action */
	/* All given conditions must match. The client must be in one of these prefixes */
	struct prefix *clients;
	size_t n_clients;
	const char **lists; /* or in one of these files */
	size_t n_lists;
	const char **countries; /* two capital letters each; "ZZ": unknown */
	size_t n_countries;
	const char **methods;
	size_t n_methods;
	struct match_value_conf *headers, *variables;
	size_t n_headers, n_variables;
	struct access_certificate_conf certificate;
	int64_t hold_ms;             /* ACCESS_TARPIT: the delay */
	uint32_t tarpit_max_clients; /* concurrent delayed requests; more are rejected at once */
	bool dry_run;
	bool is_closed; /* invalid, in a stored revision: it admits no request */
};

static inline bool access_refuses(const struct access_conf *access)
{
	return access->action != ACCESS_ALLOW && access->action != ACCESS_EXEMPT;
}

/* ---- `limits[]`: rate, concurrency and bandwidth limits ---- */

/* A limit applies to each edge, or to all edges of a region or of the cluster together. */
enum limit_scope { LIMIT_SCOPE_EDGE, LIMIT_SCOPE_REGION, LIMIT_SCOPE_CLUSTER };
enum limit_announce { LIMIT_ANNOUNCE_REFUSED, LIMIT_ANNOUNCE_ALWAYS, LIMIT_ANNOUNCE_NEVER };

/* Exactly one of rate_per_s, concurrent and bandwidth_bytes is not 0. */
struct limit_conf {
	const char *name;
	const char *key; /* a template of edge_vars; NULL: none */
	double rate_per_s;
	uint32_t burst, delay_after;
	bool delays; /* delay_after is set */
	uint32_t concurrent;
	uint64_t bandwidth_bytes; /* per second */
	uint64_t after_bytes;
	uint32_t status, max_keys;
	int ratelimit_headers; /* enum limit_announce */
	int scope;             /* enum limit_scope */
	bool dry_run;
};

/* The longest time that a bucket may need to refill. */
enum { LIMIT_MAX_WINDOW_S = 31 * 86400 };

/* ---- `basic`: HTTP Basic authentication (RFC 7617) ---- */

struct basic_conf {
	bool set;
	const char *name;      /* of the rule */
	const char *realm;     /* shown in the client's password prompt */
	const char *users;     /* file of NAME:HASH lines */
	const char **accounts; /* NAME:HASH, instead of the file */
	size_t n_accounts;
	bool forward; /* forwards the password to the origin */
	bool dry_run;
};

/* ---- `jwt`: JSON Web Tokens (RFC 7519) ---- */

struct jwt_claim_conf {
	const char *name, *value; /* "*": any */
};

struct jwt_conf {
	bool set;
	const char *name; /* of the rule */
	const char *realm;
	const char *keys;     /* a file, or else keys_url */
	const char *keys_url; /* of a JWK set */
	const char *keys_ca;  /* file; NULL: the system's */
	int64_t keys_refresh_ms;
	int algorithm;          /* enum jwt_alg */
	const char *issuer;     /* NULL: any */
	const char **audiences; /* one must match; empty: any */
	size_t n_audiences;
	struct jwt_claim_conf *claims; /* all must match */
	size_t n_claims;
	int64_t leeway_ms;
	const char *header;         /* carries the token instead of Authorization; NULL: none */
	const char *cookie, *query; /* other places for the token; NULL: not used */
	bool forward;               /* forwards the token to the origin */
	bool dry_run;
};

/* ---- `signed_url`: expiring URLs, signed with a shared key ---- */

struct signed_conf {
	bool set;
	const char *name;        /* of the rule */
	const char *keys;        /* file of ID:SECRET lines */
	const char **parameters; /* the signed query parameters; default: all */
	size_t n_parameters;
	bool parameters_set;
	bool dry_run;
};

/* ---- `ask`: forward authentication by an external service ---- */

enum forward_auth_on_error { FORWARD_AUTH_REFUSE, FORWARD_AUTH_PASS };

/* $claim_NAME takes the value of this header of the service's response. */
struct forward_auth_claim_conf {
	const char *name, *field;
};

struct forward_auth_conf {
	bool is_closed; /* invalid, in a stored revision: its guard refuses every request */
	bool set;
	const char *name; /* of the rule */
	const char *pool;
	const char *path;    /* a template of edge_vars; literal if it does not compile */
	const char *sign_in; /* a template of the URL for a 401; NULL: none */
	int sign_in_status;
	struct header_rules_conf request_headers; /* of the subrequest */
	int64_t timeout_ms;
	const char *user; /* the response header with the user name; NULL: none */
	struct forward_auth_claim_conf *claims;
	size_t n_claims;
	int on_error; /* enum forward_auth_on_error */
	bool dry_run;
};

/* ---- `waf`: the web application firewall ---- */

enum waf_mode { WAF_OFF, WAF_DETECT, WAF_BLOCK };
enum waf_overflow { WAF_REFUSE, WAF_PASS }; /* for requests beyond a limit */

struct waf_conf {
	bool set;
	const char *name; /* of the rule */
	int mode;         /* enum waf_mode */
	bool core_rules;
	const char *crs_directory, *crs_setup; /* NULL: the default location */
	uint32_t paranoia, threshold;          /* for the core rules; 0: from their setup file */
	const char **settings;                 /* files or globs, loaded before the core rules */
	size_t n_settings;
	const char **rules; /* files or globs, loaded after them */
	size_t n_rules;
	uint32_t *exclude; /* rule ids */
	size_t n_exclude;
	uint64_t max_body_bytes;   /* 0: bodies are not inspected */
	uint64_t max_upload_bytes; /* of a body with its files; 0: `max_body` applies */
	int large_body;            /* enum waf_overflow */
	uint32_t max_waiting;      /* pending requests, across all workers */
	int when_busy;             /* enum waf_overflow */
	const char *audit_log;     /* NULL: none */
	const char **masked;       /* keywords to redact, besides the built-in ones */
	size_t n_masked;
	struct redact_conf redact; /* derived: what all logs hide */
};

/* ---- a guard ---- */

#define GUARD_IS_CLOSED "the guard refuses every request" /* for conf_refuse() */

struct guard_conf {
	const char *name;
	struct access_conf *access; /* the first match decides */
	size_t n_access;
	bool denies_others;        /* in a stored revision whose allowlist lacks its last rule */
	struct limit_conf *limits; /* all apply */
	size_t n_limits;
	struct basic_conf basic;
	struct jwt_conf jwt;
	struct signed_conf signed_url;
	struct forward_auth_conf forward_auth;
	struct waf_conf waf;
};
