/* SPDX-License-Identifier: Apache-2.0
 *
 * zone: authoritative zone data, as an immutable snapshot that the control thread builds and all
 * workers read. Names are in wire form, lower case.
 *
 * A zone is one block of nodes in canonical order (RFC 4034 6.1). A node holds a name's labels and
 * RRsets. A hash table locates it, so a lookup reads two cache lines (docs/internals/dns.md).
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/zone/rrset_wire.h"

enum { ZONE_MAX_NAME = 255, ZONE_NO_STEER = -1 };

enum { /* the types that the code refers to (RFC 1035, 3596, 4034, 6672) */
       DNS_TYPE_A = 1,
       DNS_TYPE_NS = 2,
       DNS_TYPE_CNAME = 5,
       DNS_TYPE_SOA = 6,
       DNS_TYPE_TXT = 16,
       DNS_TYPE_AAAA = 28,
       DNS_TYPE_DNAME = 39,
       DNS_TYPE_OPT = 41,
       DNS_TYPE_DS = 43,
       DNS_TYPE_RRSIG = 46,
       DNS_TYPE_NSEC = 47,
       DNS_TYPE_DNSKEY = 48,
       DNS_TYPE_NSEC3 = 50,
       DNS_TYPE_NSEC3PARAM = 51,
       DNS_TYPE_CDS = 59,
       DNS_TYPE_CDNSKEY = 60,
       DNS_TYPE_ZONEMD = 63,
       DNS_TYPE_HTTPS = 65,
       DNS_TYPE_NXNAME = 128, /* in an NSEC: the name does not exist (RFC 9824) */
       DNS_TYPE_TSIG = 250,
       DNS_TYPE_IXFR = 251,
       DNS_TYPE_AXFR = 252,
       DNS_TYPE_ANY = 255,
};

enum zone_node_flag {
	ZONE_CUT = 1,          /* a delegation: NS below the apex */
	ZONE_DNAME = 2,        /* names below it are redirected (RFC 6672) */
	ZONE_OCCLUDED = 4,     /* occluded by a delegation or DNAME; usable only as glue */
	ZONE_WILDCARD = 8,     /* has a "*" child */
	ZONE_NSEC3_OWNER = 16, /* an NSEC3 owner, which queries cannot find (RFC 5155 7.2.8) */
};

struct zone_node {
	uint8_t flags;
	uint8_t name_len;
	uint16_t n_rrsets; /* including RRSIG RRsets; 0: an empty non-terminal */
	int32_t steer;     /* index of the steered name, or ZONE_NO_STEER */
	uint8_t name[];    /* labels relative to the apex */
};

struct zone;
struct zone_set; /* all zones; a snapshot */

/* Returns the zone whose apex is the longest suffix of `name`, or NULL. */
const struct zone *zone_set_find(const struct zone_set *set, struct span name);
/* Returns the zone with exactly this apex, or NULL. `name` may be empty. */
const struct zone *zone_set_exact(const struct zone_set *set, struct span name);
struct snapshot *zone_set_snapshot(struct zone_set *set);
struct zone_set *zone_set_of(struct snapshot *snapshot);
size_t zone_set_n_zones(const struct zone_set *set);
const struct zone *zone_set_at(const struct zone_set *set, size_t i);

struct span zone_name(const struct zone *zone);
/* Returns the version for secondaries, which has addresses in place of steering and ALIAS records;
 * `zone` itself if there are neither. */
const struct zone *zone_static(const struct zone *zone);
/* True while that version may lack such addresses, and so must not be transferred. */
bool zone_awaits_addresses(const struct zone *zone);
uint32_t zone_serial(const struct zone *zone);
/* Serial number arithmetic (RFC 1982). */
static inline bool zone_serial_is_newer(uint32_t serial, uint32_t other)
{
	return (int32_t)(serial - other) > 0;
}
/* Compares all records, including signatures. */
bool zone_is_same(const struct zone *a, const struct zone *b);
size_t zone_index(const struct zone *zone); /* the same in every set that holds it */
size_t zone_n_nodes(const struct zone *zone);

/* Lookup has three steps, so that a batch of queries can overlap its cache misses. Each step
 * prefetches what the next one reads. `name` must end with the apex. */

struct zone_seek {
	const struct zone *zone;
	struct span labels; /* relative to the apex */
	uint64_t hash;
};
struct zone_seek zone_seek(const struct zone *zone, struct span name);
void zone_seek_node(const struct zone_seek *seek);

enum zone_outcome {
	ZONE_FOUND = 0,
	ZONE_FOUND_WILDCARD = 1, /* the node is the matching "*" (RFC 4592) */
	ZONE_REFERRAL = 2,       /* at or below a cut: the node is the cut */
	ZONE_REDIRECT = 3,       /* below a DNAME: the node is its owner */
	ZONE_NXDOMAIN = 4,       /* the node is the closest encloser (RFC 4592 3.3.1) */
};
/* Always sets *ret_node to a node. */
int zone_lookup(const struct zone_seek *seek, const struct zone_node **ret_node);

/* ---- nodes ---- */

/* Returns the node of exactly this name, even if it is occluded, or NULL. */
const struct zone_node *zone_exact(const struct zone *zone, struct span name);
/* `at` is a nonzero rrset_name.node. */
const struct zone_node *zone_node_at(const struct zone *zone, uint32_t at);
/* Returns a node with only the SOA and its RRSIGs, with the negative TTL (RFC 2308 5). */
const struct zone_node *zone_negative_soa(const struct zone *zone);
/* These iterate in canonical order, from the apex. NULL follows the last node. */
const struct zone_node *zone_first(const struct zone *zone);
const struct zone_node *zone_next(const struct zone *zone, const struct zone_node *node);
/* Writes the full name, including the apex, to `name`. */
struct span zone_node_name(const struct zone *zone, const struct zone_node *node,
			   uint8_t name[ZONE_MAX_NAME]);

static inline const struct rrset_wire *zone_first_rrset(const struct zone_node *node)
{
	return (const struct rrset_wire *)(const void *)((const uint8_t *)node +
							 rrset_align(sizeof(*node) +
								     node->name_len));
}
/* Returns NULL if the node lacks the type. */
const struct rrset_wire *zone_node_rrset(const struct zone_node *node, uint16_t type);
/* Returns the RRSIGs of one of the node's RRsets, or NULL if it is unsigned. */
const struct rrset_wire *zone_node_signatures(const struct zone_node *node,
					      const struct rrset_wire *set);

/* ---- authenticated denial (RFC 4035 3.1.3, 5155 7.2) ---- */

/* Returns DNS_TYPE_NSEC, DNS_TYPE_NSEC3, or 0 for an unsigned zone. */
uint16_t zone_denial_type(const struct zone *zone);
/* Returns the node whose NSEC or NSEC3 matches (*ret_exact) or covers the name. Returns NULL if the
 * zone is unsigned or the name is too long. */
const struct zone_node *zone_nsec_node(const struct zone *zone, struct span labels,
				       bool *ret_exact);
/* Returns the node with this name, which may be an NSEC3 owner, or NULL. */
const struct zone_node *zone_signed_node(const struct zone *zone, struct span labels);

/* ---- building ---- */

struct zone_builder;

struct zone_pos { /* a record's source location, for messages */
	uint32_t line;
	uint16_t file;
};
struct zone_record {
	struct span name; /* wire form, lower case */
	uint16_t type;
	uint32_t ttl_s;
	struct span rdata; /* wire form, uncompressed */
	struct zone_pos pos;
};
struct zone_steered {
	int32_t index; /* the node's `steer` */
	/* The types that the name can ever have, for its NSEC bitmap. */
	bool has_a, has_aaaa, has_https;
	bool has_cname; /* while it has no records; otherwise A and AAAA instead */
};
/* `why` is valid during the call. */
typedef void (*zone_error_fn)(struct zone_pos place, const char *reason, void *arg);

/* Copies `apex`, which is in wire form, lower case. */
int zone_builder_new(struct span apex, struct zone_builder **ret_builder);
void zone_builder_free(struct zone_builder *builder); /* accepts NULL */
/* Copies the record. Errors: -ENOMEM, -ERANGE (the name is not in the zone). */
int zone_builder_add(struct zone_builder *builder, const struct zone_record *record);
/* Marks a name as steered: its A and AAAA records do not come from the file. */
int zone_builder_steer(struct zone_builder *builder, struct span name,
		       const struct zone_steered *steered);
/* zone_builder_finish() calls this last to add DNSSEC records, and forwards its error. */
struct zone_errors;
typedef int (*zone_sign_fn)(struct zone_builder *builder, struct zone_errors *errors,
			    const void *signer);
void zone_builder_sign_by(struct zone_builder *builder, zone_sign_fn sign, const void *signer);
/* Builds the zone and frees the builder. -EINVAL: each error was reported to `on_error`. */
int zone_builder_finish(struct zone_builder *builder, zone_error_fn on_error, void *arg,
			struct zone **ret_zone);
void zone_free(struct zone *zone); /* accepts NULL; the zone must not be in a set */
/* A placeholder for a configured zone without data. It allows no lookups. Errors: -ENOMEM. */
int zone_new_absent(struct span apex, struct zone **ret_zone);
bool zone_is_absent(const struct zone *zone);
/* Attaches data to the zone and later copies, taking the reference. Call before publishing. */
void zone_attach(struct zone *zone, struct snapshot *what);
struct snapshot *zone_attached(const struct zone *zone); /* borrowed; may be NULL */
/* Makes a copy, without the static zone, to modify before publishing. Errors: -ENOMEM. */
int zone_copy(const struct zone *zone, struct zone **ret_copy);

/* Builds zone_static(): the zone with `records` instead of steering and ALIAS records, without
 * ZONEMD, and signed by the optional `sign`. Call once, before publishing the zone. Reports errors
 * like zone_builder_finish(). */
struct zone_static_source {
	const struct zone_record *records;
	size_t n_records;
	zone_sign_fn sign;
	const void *signer;
	zone_error_fn on_error;
	void *arg;
	bool awaits_addresses;
};
int zone_build_static(struct zone *zone, const struct zone_static_source *source);
/* Takes ownership of a static zone that is already built. */
void zone_adopt_static(struct zone *zone, struct zone *static_zone);

int zone_set_new(struct zone_set **ret_set);
/* Takes ownership, even on failure. Returns -EEXIST for a duplicate apex. */
int zone_set_add(struct zone_set *set, struct zone *zone);
/* Adds zone i of `from`, which both sets then share. Fails like zone_set_add(). */
int zone_set_share(struct zone_set *set, const struct zone_set *from, size_t i);
/* Adds a zone that its creator keeps, and frees after the set. Errors: -EEXIST, -ENOMEM. */
int zone_set_borrow(struct zone_set *set, struct zone *zone);

/* Makes a set that has zones[i] in place of zone `first` + i, unless it is NULL, and shares the
 * others. Takes the `n` zones and clears their entries, even on failure. Errors: -ENOMEM. */
int zone_set_replace(const struct zone_set *from, size_t first, struct zone **zones, size_t n,
		     struct zone_set **ret_set);

/* Converts to lower-case wire form. The final dot is optional. Returns the length; 0: invalid. */
size_t zone_name_from_text(const char *text, uint8_t name[ZONE_MAX_NAME]);
/* Escapes unprintable bytes. */
const char *zone_name_to_text(struct span name, char *text, size_t text_len);
