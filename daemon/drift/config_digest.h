/* SPDX-License-Identifier: Apache-2.0
 *
 * config_digest: hashes the settings that members should share, by section. The hashes do not
 * depend on the host, the process, or how the file is written. One thread at a time.
 */
#pragma once

#include "cluster/records/config_record.h"
#include "core/base/arena.h"
#include "core/conf/conf.h"

struct digest_file;

/* It borrows nothing from the configuration. */
struct config_digest {
	struct arena arena;
	enum member_role role;
	uint32_t group;
	bool is_ignored[CONFIG_MAX_SECTIONS];
	uint64_t sums[CONFIG_MAX_SECTIONS], public_sum; /* without the files */
	struct digest_file *files;                      /* whose content counts */
	uint32_t *zone_settings;                        /* for each entry of `dns.zones` */
	size_t n_zones, n_regex_hosts;
};

/* `conf` must be valid, and bound to `root`. Errors: -ENOMEM. The digest needs config_digest_fini()
 * in any case. */
int config_digest_init(struct config_digest *digest, const struct conf *conf,
		       const struct conf_section *root, enum member_role role);
void config_digest_fini(struct config_digest *digest);
/* Reads the files that are new or have changed, which blocks, and returns the record's head. */
struct config_record config_digest_read(struct config_digest *digest);
