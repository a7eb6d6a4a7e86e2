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

/* Makes the zone's version for secondaries, in which steered names have their `fallback`; a no-op
 * without steered names or secondaries. The zone must have its serial. Adds a line to `errors` for
 * each problem. `by` is NULL for an unsigned zone. Blocks. Errors: -ENOMEM, -EIO. */
int gtm_transfers_make_static(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
			      const struct zone_signer *by, struct buf *errors, struct zone *zone);

enum { SOA_MIN_TIMER_S = 2 };
struct soa_timers {
	int64_t refresh_s, retry_s, expire_s;
	int64_t stated_expire_s; /* as in the record, which EDNS EXPIRE counts down from */
};
/* The timers of a zone that has data. As in BIND, it does not expire before the first retry. */
struct soa_timers transferred_zone_timers(const struct zone *zone);
/* When a primary last confirmed the zone in `file`: its mtime, in Unix time. 0: unknown. */
int64_t transferred_zone_confirmed_s(const char *file);

/* Like zone_load(), for a zone that has `primaries`; `file` needs no steered names. A zone that the
 * primary has signed is served unchanged, with a logged error, because steered answers would be
 * unsigned. Blocks. */
int transferred_zone_load(const struct gtm_conf *gtm, size_t i, const struct zone_source *file,
			  struct buf *errors, struct zone **ret_zone);
