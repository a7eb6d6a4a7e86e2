/* SPDX-License-Identifier: Apache-2.0
 *
 * transfers_conf: the configured TSIG keys, the zone transfer rules, and the IXFR history.
 */
#pragma once

#include "gtm/answer/xfr_out.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/conf/signer_setup.h"
#include "gtm/zone/zone_file_parse.h"

struct dynamic_zone;
struct geofence_change;

struct gtm_transfers {
	struct tsig_keys keys;
	struct xfr_rules out; /* zones that allow transfers */
	struct xfr_rules in;  /* zones that have primaries */
};

/* Allocates in conf's memory. Adds problems to conf's errors. Errors: -ENOMEM. */
int gtm_transfers_read(struct conf *conf, const struct gtm_dns_conf *dns,
		       struct gtm_transfers *ret_transfers);

struct xfr_zones {
	const struct xfr_rules *rules;
	const struct zone_set *zones;
};
/* Records the changes since the previous zones, for IXFR. If memory runs out or the changes are too
 * large, secondaries get full transfers. */
void gtm_transfers_record_diffs(const struct xfr_zones *now, const struct xfr_zones *before,
				struct dynamic_zone *const *dynamic);

/* The addresses that secondaries always have for the name. NULL: they follow its steering, as they
 * do if it has a geofence, or its `fallback` has no IPv4 address. */
const struct gtm_fallback_conf *gtm_transfers_fallback(const struct gtm_conf *gtm,
						       const struct gtm_steer_conf *steer);
/* The same for a compiled name. */
bool gtm_transfers_use_fallback(const struct steer_name_conf *name);
/* The regions of the name that lie within all its geofences. */
region_set gtm_transfers_regions(const struct steer_name_conf *name);
/* The ALIAS at a name, if it gives the name's addresses; otherwise NULL. */
const struct rrset_wire *gtm_transfers_alias(const struct zone *zone, struct span name);

/* True if secondaries get a version of their own: see zone_static(). */
bool gtm_transfers_need_static(const struct gtm_zone_conf *conf, const struct zone *zone);
struct static_zone_setup {
	const struct gtm_conf *gtm;
	const struct gtm_zone_conf *conf;
	const struct zone_signer *signer;     /* NULL: the zone is unsigned */
	const struct zone *before;            /* has the last known addresses; may be NULL */
	const struct geofence_change *fences; /* since `before`; NULL: the same configuration */
};
/* Makes that version if it is needed and missing. The zone must have its serial. Adds a line to
 * `errors` for each problem. Blocks. Errors: -ENOMEM, -EIO. */
int gtm_transfers_make_static(const struct static_zone_setup *setup, struct buf *errors,
			      struct zone *zone);

enum { SOA_MIN_TIMER_S = 2 };
struct soa_timers {
	int64_t refresh_s, retry_s, expire_s;
	int64_t stated_expire_s; /* as in the record, which EDNS EXPIRE counts down from */
};
/* The timers of a zone that has data. As in BIND, it does not expire before the first retry. */
struct soa_timers transferred_zone_timers(const struct zone *zone);
/* When a primary last confirmed the zone in `file`: its mtime, in Unix time. 0: unknown. */
int64_t transferred_zone_confirmed_s(const char *file);

#define SIGNED_SECONDARY_TEXT                                                                      \
	"the primary signs the zone %s, so its names cannot be steered: remove `steer`, and "      \
	"delegate them to a zone that the GTMs sign"
/* Like zone_load(), for a zone that has `primaries`; `file` needs no steered names. Blocks. A
 * zone that the primary has signed cannot have steered names, whose answers would be unsigned:
 * -EKEYREJECTED, with a line in `errors`. */
int transferred_zone_load(const struct gtm_conf *gtm, size_t i, const struct zone_source *file,
			  struct buf *errors, struct zone **ret_zone);
