/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_scan: finds the credentials in a configuration directory, so that TSIG keys go only to
 * GTMs, and a plan shows none. It reads all YAML files, whichever members use them.
 */
#pragma once

#include "cluster/rollout/bundle_pack_check.h"
#include "core/base/json.h"
#include "core/base/siphash.h"

enum secret_kind {
	SECRET_NONE,
	SECRET_NEVER,  /* the edges serve the file */
	SECRET_SHARED, /* such as a password file, which travels in the bundle */
	SECRET_FOR_GTMS,
};

struct secret_scan {
	json_t *files, *patterns,
		*probe_patterns; /* the secret_kind of each value, taken as a path */
	json_t *includes,
		*roots; /* sets of patterns: YAML files, and directories that edges serve */
	char unknown_file_at[BUNDLE_PATH_MAX +
			     48]; /* "FILE:LINE:COLUMN" of a possibly pasted key, or "" */
	uint8_t salt[SIPHASH_KEY_BYTES];
	bool has_broken_gtm_file;
	bool failed; /* out of memory: do not use any result */
};

void secret_scan_init(struct secret_scan *scan);
void secret_scan_fini(struct secret_scan *scan);
/* Notes the files that the bundle's configuration names. */
void secret_scan_add(struct secret_scan *scan, const struct bundle *bundle);
enum secret_kind secret_scan_kind(const struct secret_scan *scan, const struct bundle_file *file);
/* Appends the content with placeholders, as in `config show`. They change with what they hide. */
void secret_scan_mask(struct secret_scan *scan, const struct bundle_file *file, struct buf *out);
