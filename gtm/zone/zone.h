/* SPDX-License-Identifier: Apache-2.0
 *
 * zone: what we are authoritative for, ready to be answered: an immutable snapshot of all zones.
 * Names are in wire form, lower case. Built by the control thread, read by every worker.
 *
 * A zone is one run of nodes in canonical order (RFC 4034 6.1), a node is its labels and its record
 * sets as images, one behind the other, and a table of hashes says where a node begins: two cache
 * lines answer for a name. docs/internals/dns.md draws it.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/zone/rrset_wire.h"

enum { ZONE_MAX_NAME = 255, ZONE_NO_STEER = -1 };

enum { /* types that code asks for (RFC 1035, 3596, 4034, 6672) */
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
       DNS_TYPE_HTTPS = 65,
       DNS_TYPE_NXNAME = 128, /* in an NSEC: the name is not there (RFC 9824) */
       DNS_TYPE_TSIG = 250,
       DNS_TYPE_IXFR = 251,
       DNS_TYPE_AXFR = 252,
       DNS_TYPE_ANY = 255,
};

enum zone_node_flag {
	ZONE_CUT = 1,      /* NS below the zone's name: a delegation */
	ZONE_DNAME = 2,    /* names below it are redirected (RFC 6672) */
	ZONE_HIDDEN = 4,   /* below one of these: glue, at most */
	ZONE_WILDCARD = 8, /* "*" below it stands for names that are not there */
	ZONE_HASH = 16,    /* no name: what an NSEC3 is called (RFC 5155 7.2.8) */
};

struct zone_node {
	uint8_t flags;
	uint8_t name_len;
	uint16_t n_sets; /* images, with those of signatures; 0: an empty non-terminal */
	int32_t steer;   /* index of the steered name; ZONE_NO_STEER: a plain one */
	uint8_t name[];  /* the labels in front of the zone's name */
};

struct zone;
struct zone_set; /* all zones; a snapshot */

/* The zone whose apex is the longest end of this name; NULL: not ours. */
const struct zone *zone_set_find(const struct zone_set *set, struct span name);
struct snapshot *zone_set_snapshot(struct zone_set *set);
struct zone_set *zone_set_of(struct snapshot *snapshot);
size_t zone_set_n_zones(const struct zone_set *set);
const struct zone *zone_set_at(const struct zone_set *set, size_t i);

struct span zone_name(const struct zone *zone);
/* What other name servers have of it, who cannot steer: itself where no name is steered. */
const struct zone *zone_plain(const struct zone *zone);
uint32_t zone_serial(const struct zone *zone);
/* They are counted modulo 2^32 (RFC 1982). */
static inline bool zone_serial_is_newer(uint32_t serial, uint32_t other)
{
	return (int32_t)(serial - other) > 0;
}
/* In all that they say, also in their signatures. */
bool zone_is_same(const struct zone *a, const struct zone *b);
size_t zone_index(const struct zone *zone); /* in each set that it is in */
size_t zone_n_nodes(const struct zone *zone);

/* ---- finding a name, in steps that a batch takes together --------------------------------------
 * Each step asks memory for what the next one reads. `name` ends with the zone's apex. */

struct zone_seek {
	const struct zone *zone;
	struct span labels; /* in front of the zone's name */
	uint64_t hash;
};
struct zone_seek zone_seek(const struct zone *zone, struct span name);
void zone_seek_node(const struct zone_seek *seek);

enum zone_outcome {
	ZONE_FOUND = 0,
	ZONE_FOUND_WILDCARD = 1, /* the node is the "*" that stands for it (RFC 4592) */
	ZONE_REFERRAL = 2,       /* at or below a cut: the node is the cut */
	ZONE_REDIRECT = 3,       /* below a DNAME: the node is its owner */
	ZONE_NXDOMAIN = 4,       /* the node is the closest encloser (RFC 4592 3.3.1) */
};
/* Never leaves *ret_node NULL. */
int zone_lookup(const struct zone_seek *seek, const struct zone_node **ret_node);

/* ---- nodes --------------------------------------------------------------------------------- */

/* The exact name, whatever it is. NULL: none. */
const struct zone_node *zone_exact(const struct zone *zone, struct span name);
/* What image_name.node says; not 0. */
const struct zone_node *zone_node_at(const struct zone *zone, uint32_t at);
/* A node that has the SOA alone, with the TTL of a denial (RFC 2308 5), and its signatures. */
const struct zone_node *zone_denial(const struct zone *zone);
/* All in canonical order: the apex first, each node's successor, NULL behind the last. */
const struct zone_node *zone_first(const struct zone *zone);
const struct zone_node *zone_next(const struct zone *zone, const struct zone_node *node);
/* With the zone's, written to `name`. */
struct span zone_node_name(const struct zone *zone, const struct zone_node *node,
			   uint8_t name[ZONE_MAX_NAME]);

static inline const struct rr_image *zone_node_images(const struct zone_node *node)
{
	return (const struct rr_image *)(const void *)((const uint8_t *)node +
						       image_align(sizeof(*node) + node->name_len));
}
/* NULL: none. */
const struct rr_image *zone_node_set(const struct zone_node *node, uint16_t type);
/* The signatures of a set of that node; NULL: it is not signed. */
const struct rr_image *zone_node_signatures(const struct zone_node *node,
					    const struct rr_image *set);

/* ---- denial in a signed zone (RFC 4035 3.1.3, 5155 7.2) ---------------------------------------
 */

/* DNS_TYPE_NSEC or DNS_TYPE_NSEC3; 0: the zone is not signed, and nothing can be proved. */
uint16_t zone_denial_type(const struct zone *zone);
/* The node whose NSEC or NSEC3 speaks of the name with these labels: its own (*ret_own), else the
 * one that covers it. NULL: the zone is not signed, or the name would be too long. */
const struct zone_node *zone_denier(const struct zone *zone, struct span labels, bool *ret_own);
/* The node of that name, or of that NSEC3. NULL: none. */
const struct zone_node *zone_signed_node(const struct zone *zone, struct span labels);

/* ---- building ------------------------------------------------------------------------------ */

struct zone_builder;

struct zone_place { /* where a record stands, for those who hear of faults */
	uint32_t line;
	uint16_t file;
};
struct zone_record {
	struct span name; /* wire form, lower case */
	uint16_t type;
	uint32_t ttl_s;
	struct span rdata; /* wire form, names written out */
	struct zone_place place;
};
struct zone_steered {
	int32_t index; /* the node's `steer` */
	/* What it may ever have: a signed zone says so. */
	bool has_a, has_aaaa, has_https;
};
/* `why` is valid during the call. */
typedef void (*zone_fault_fn)(struct zone_place place, const char *why, void *arg);

/* `apex` in wire form, lower case, copied. */
int zone_builder_new(struct span apex, struct zone_builder **ret_builder);
void zone_builder_free(struct zone_builder *builder); /* NULL is fine */
/* Copies. Errors: -ENOMEM, -ERANGE (the name is not in the zone). */
int zone_builder_add(struct zone_builder *builder, const struct zone_record *record);
/* A name that is steered: A and AAAA are not in the file. */
int zone_builder_steer(struct zone_builder *builder, struct span name,
		       const struct zone_steered *steered);
/* Who signs the zone: called by zone_builder_finish() when all else is there and in order, adds
 * records. Errors: negative, passed on. */
struct zone_faults;
typedef int (*zone_sign_fn)(struct zone_builder *builder, struct zone_faults *faults,
			    const void *signer);
void zone_builder_sign_by(struct zone_builder *builder, zone_sign_fn sign, const void *signer);
/* Makes the zone. -EINVAL: it is none; `fault` has heard of all that is wrong. The builder is
 * spent. */
int zone_builder_finish(struct zone_builder *builder, zone_fault_fn fault, void *arg,
			struct zone **ret_zone);
void zone_free(struct zone *zone); /* NULL is fine; for one that is in no set */
/* A zone that is ours, but that we do not have: nothing may be looked for in it. Errors: -ENOMEM.
 */
int zone_new_absent(struct span apex, struct zone **ret_zone);
bool zone_is_absent(const struct zone *zone);
/* What its maker wants to find with the zone, and with its copies, from then on: a reference is
 * moved. Before anybody else sees the zone. */
void zone_attach(struct zone *zone, struct snapshot *what);
struct snapshot *zone_attached(const struct zone *zone); /* borrowed; NULL: nothing */
/* One that is the caller's to change, before anybody sees it, without the zone's plain one. Errors:
 * -ENOMEM. */
int zone_copy(const struct zone *zone, struct zone **ret_copy);

/* Makes what zone_plain() is from now on, once: all of the zone, with `records` in the place of
 * steering, and signed by `sign` (NULL: as it is). Before anybody else sees the zone. What is wrong
 * with it is told as by zone_builder_finish(), with its errors. */
struct zone_plain_source {
	const struct zone_record *records;
	size_t n_records;
	zone_sign_fn sign;
	const void *signer;
	zone_fault_fn fault;
	void *arg;
};
int zone_make_plain(struct zone *zone, const struct zone_plain_source *source);
/* The same with one that was made already: moved. */
void zone_give_plain(struct zone *zone, struct zone *plain);

int zone_set_new(struct zone_set **ret_set);
/* Moved, also on failure. -EEXIST: there is one of that name. */
int zone_set_add(struct zone_set *set, struct zone *zone);
/* Both sets have the i-th zone of `from`. Errors: as zone_set_add(). */
int zone_set_share(struct zone_set *set, const struct zone_set *from, size_t i);

/* From text ("www.example.com", with or without the last dot) to wire form in lower case; returns
 * the length, or 0 when it is no name. */
size_t zone_name_from_text(const char *text, uint8_t name[ZONE_MAX_NAME]);
/* For people; escapes what is not printable. */
const char *zone_name_to_text(struct span name, char *text, size_t text_len);
