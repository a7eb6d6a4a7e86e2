/* SPDX-License-Identifier: Apache-2.0
 *
 * route53: translates the listings of a Route 53 hosted zone into a zone file and steered names.
 * Names are in zone file syntax, in lower case, without the final dot; every dot in them separates
 * labels. Strings and structs live as long as the import. One thread.
 */
#pragma once

#include "core/base/json_fields.h"
#include "ctl/import/config_tree.h"
#include "ctl/import/import_report.h"

#define ROUTE53_HELPER_PREFIX "_r53-"
#define ROUTE53_GTM_REGION    "control"

enum {
	ROUTE53_MAX_FILE_BYTES = 64 << 20,
	ROUTE53_MAX_GROUP_SETS = 512,
	ROUTE53_MAX_ANSWERS = 8, /* in a multivalue answer, and in a steered one */
};

enum route53_policy {
	ROUTE53_SIMPLE,
	ROUTE53_WEIGHTED,
	ROUTE53_FAILOVER,
	ROUTE53_LATENCY,
	ROUTE53_GEOLOCATION,
	ROUTE53_MULTIVALUE,
	ROUTE53_GEOPROXIMITY,
	ROUTE53_CIDR,
};

struct route53_check {
	enum { CHECK_HEALTHY, CHECK_UNHEALTHY, CHECK_PROBED, CHECK_UNTRANSLATED } kind;
	const json_t *config; /* with CHECK_PROBED: the HealthCheckConfig */
	bool is_inverted;
	const char *error; /* with CHECK_UNTRANSLATED */
};

/* What a record set answers after its aliases are followed: `records`, `host` or `nested`. */
struct route53_answer {
	const struct route53_set *records;
	const char *host; /* outside the zone */
	struct route53_group *nested;
	struct route53_check check;
	bool is_cdn;           /* `host` is a CloudFront distribution */
	bool evaluates_target; /* the health of `host` or `nested` counts */
	uint32_t ttl_s;
};

struct route53_set {
	struct route53_set *next; /* in its group, by `route` */
	struct route53_group *group;
	json_t *json;
	unsigned line;                  /* 0: not from the listing */
	const char *identifier, *alias; /* or NULL */
	/* The weight, PRIMARY or SECONDARY, the AWS region, or the location after its rank, as in
	 * "0US-CA", "1US", "2NA" and "3*". */
	const char *route;
	const char **values;
	size_t n_values;
	uint32_t ttl_s;
	/* Set by each route53_translate(): */
	struct route53_answer answer;
	const char *region;                        /* NULL: the set is never answered */
	const struct route53_set *first_in_region; /* this one, unless locations share a region */
};

/* The record sets of one name and type. */
struct route53_group {
	const char *name, *type;
	enum route53_policy policy;
	struct route53_set *sets;
	size_t n_sets;
	bool is_omitted;
	bool is_merged;                        /* from routed sets */
	bool has_ownership, is_only_ownership; /* TXT values of external-dns */
	/* Set by each route53_translate(): */
	struct route53_plan {
		enum { GROUP_NEW, GROUP_RESOLVING, GROUP_RESOLVED } state;
		bool is_routed;    /* its answer depends on the client or on health */
		bool is_nested;    /* it is another group's answer */
		bool is_unhealthy; /* always */
		bool is_merged;    /* A and AAAA share one steered name */
		bool reaches_cdn;  /* an answer is, or leads to, a CDN that routes by location */
		/* Set with `steered_name`, and only if it reaches a CDN: */
		bool is_cname;     /* that name answers with CNAME records */
		bool flattens_cdn; /* that name or a nested one resolves the CDN at the GTM */
		const char *steered_name;
		uint32_t ttl_s;
	} plan;
};

struct route53_listing {
	const char *file;
	json_t *items, *lines;
};

struct route53 {
	struct import import;
	struct route53_listing records, checks;
	bool allows_private; /* a private hosted zone may be imported */
	const char *apex;
	struct route53_group *groups;
	size_t n_groups;
	/* "NAME TYPE" maps to an index in `groups`, and the "NAME" of each node in the zone to
	 * null. */
	json_t *index;
	json_t *hosts;         /* its keys are the targets of MX, NS and SRV records */
	json_t *check_configs; /* by ID */
	json_t *notes;         /* a warning's text maps names to their lines */
	/* The result. The sources have an item for each line; see route53_group_of_source(). */
	struct buf zone, steer;
	json_t *zone_sources, *steer_sources;
	bool needs_geography;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): names that are declared */
#define EACH_GROUP(r53, group)                                                                     \
	for (struct route53_group *group = (r53)->groups; group < (r53)->groups + (r53)->n_groups; \
	     group++)
#define EACH_SET(group, set) for (struct route53_set *set = (group)->sets; set; set = set->next)
/* NOLINTEND(bugprone-macro-parentheses) */

/* route53.c */
void route53_init(struct route53 *r53);
void route53_fini(struct route53 *r53);
/* Reports a finding about a set, or about the zone if `set` is NULL. */
void route53_report(struct route53 *r53, const struct route53_set *set, enum finding_kind kind,
		    const char *text);
/* Reports an error, and omits the set's whole group. */
__attribute__((format(printf, 3, 4))) void
route53_reject(struct route53 *r53, const struct route53_set *set, const char *fmt, ...);
/* Adds a name to a warning that route53_report_notes() reports once. */
void route53_note(struct route53 *r53, const struct route53_group *group, const char *text);
void route53_report_notes(struct route53 *r53);
/* Whether a name, with or without the final dot, leads to a steered name in the result. */
bool route53_leads_to_steered(struct route53 *r53, const char *value, unsigned depth);
/* Builds the result. It may be called again after more groups were rejected. */
void route53_translate(struct route53 *r53);
/* Appends the part of gtm.yaml that precedes r53->steer. */
void route53_print_settings(struct route53 *r53, const char *zone_file, struct buf *out);

/* route53_listing.c */
/* Appends UTF-8 or UTF-16 as UTF-8 without a BOM. UTF-16 beyond ASCII becomes JSON escapes. */
void route53_decode(struct span bytes, struct buf *out);
/* Reads and decodes a file. Returns NULL, or why it failed. */
const char *route53_read_file(const char *path, struct buf *out);
/* Parses either kind of listing. On failure, sets import.unreadable. */
void route53_add_listing(struct route53 *r53, const char *file, struct span text);
/* NULL, or what is wrong with the object. `fields` lists words such as "TTL:integer". */
const char *route53_check_fields(struct import *import, json_t *object, const char *fields);

/* route53_escapes.c: these convert Route 53's syntax to a zone file's. NULL: invalid. */
const char *route53_name(struct import *import, const char *text);
const char *route53_value(struct import *import, const char *type, const char *text);
const char *route53_parent(const char *name); /* NULL for a single label */
bool route53_is_within(const char *name, const char *ancestor);

/* route53_record_sets.c */
/* Groups the listing's sets. The options may be NULL. False: there can be no result. */
bool route53_load(struct route53 *r53, const char *zone, const char *name_servers);
struct route53_group *route53_group(const struct route53 *r53, const char *name, const char *type);
/* A source is text that starts with "NAME TYPE". NULL: none. */
struct route53_group *route53_group_of_source(const struct route53 *r53, const char *source);
bool route53_is_address(const struct route53_group *group);
/* The AAAA group of an A group's name, or the reverse. NULL: none, or omitted. */
struct route53_group *route53_other_family(const struct route53 *r53,
					   const struct route53_group *group);

/* Whether the zone has nothing at this address group's name that rules out a CNAME. */
bool route53_allows_cname(const struct route53 *r53, const struct route53_group *group);

/* route53_external_dns.c: marks ownership records, and removes them from routed TXT groups. */
void route53_merge_ownership(struct route53 *r53);

/* route53_health_checks.c */
struct route53_check route53_check_of(struct route53 *r53, const struct route53_set *set);
/* A new `probe` for the endpoint `address`, or NULL for the default probe. */
json_t *route53_probe(struct route53 *r53, const struct route53_set *set, const char *address);
bool route53_same_health(const struct route53_answer *a, const struct route53_answer *b);

/* route53_aliases.c */
void route53_resolve(struct route53 *r53); /* sets every answer and plan */
/* The group that answers a query, or NULL. */
struct route53_group *route53_find_target(struct route53 *r53, const char *name, const char *type);

/* route53_steer.c */
/* False: it rejected a group, so aliases must be resolved again. */
bool route53_name_regions(struct route53 *r53);
/* The name that has the group's policy: its own, or a helper. */
const char *route53_steered_name(struct route53 *r53, struct route53_group *group);
/* Adds steered names to import.config for a group and its other family. */
void route53_steer(struct route53 *r53, struct route53_group *group);
