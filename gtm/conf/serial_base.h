/* SPDX-License-Identifier: Apache-2.0
 *
 * serial_base: keeps a SOA serial that the GTM chooses from falling. Such a serial is a base, plus
 * the sequence of the dynamic records, plus the signer's clock. The base is the zone file's serial
 * if that is high enough (docs/internals/dns-updates.md). Calls block.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/dnssec/zone_sign.h"

struct gtm_conf;
struct gtm_config;
struct gtm_config_served;

/* Of one zone. Between reloads, it belongs to the control thread. */
struct serial_base {
	uint64_t source; /* a hash of the file and the settings that shape the zone; 0: a secondary
			  */
	uint32_t file_serial, base;
	bool is_dynamic, has_clock; /* what is added to the base */
	bool is_sealed; /* a primary sets the serial, or a signature or ZONEMD in the file covers it
			 */
	bool may_rise;  /* the base may be above the file's serial */
	bool has_fallen; /* it may not, and secondaries may have `highest` */
	uint32_t highest;
	uint64_t rollback_source; /* of the version before this one */
};

/* The saved bases by zone name; empty if the file is missing or damaged. NULL without memory. */
json_t *serial_base_load(const struct gtm_conf *gtm);
/* Writes them if they have changed, and logs errors. Control thread. */
void serial_base_save(const struct gtm_config *config);

/* Sets config->serials[i] for the zone that was just loaded, and replaces *zone if its serial must
 * be higher. `signer` may be NULL. Errors: those of zone_update(). */
int serial_base_choose(struct gtm_config *config, size_t i, const struct gtm_config_served *served,
		       const struct zone_signer *signer, struct zone **zone);

/* RECORD_SERIALS is a list of a source (8 bytes) and its raised base (4). */
enum { SERIAL_BASE_ROW_BYTES = 12 };
void serial_base_sort(struct buf *rows);
/* Returns the newest of own->base and the sorted rows' bases for the same source. */
uint32_t serial_base_newest(const struct serial_base *own, struct span rows);
