/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_state: the state of one ACME certificate on this edge, in memory and on disk. Listeners
 * serve NAME.pem. NAME.json keeps a restart from ordering again or forgetting a backoff. Control
 * thread; blocks on disk I/O.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "edge/acme/cert_bundle.h"

struct holding {
	const struct acme_certificate_conf *wanted; /* borrowed */
	struct acme_standing standing;
	struct buf bundle;        /* of status.version */
	struct validity validity; /* of the bundle; zeroes: there never was one */
	uint64_t file_stamp;
	char problem[ACME_PROBLEM_TEXT];
};

/* Loads the files. Files that are damaged, or are for other hosts or another CA, count as missing.
 * The struct must not move afterwards. */
void holding_init(struct holding *holding, const struct acme_certificate_conf *wanted);
void holding_fini(struct holding *holding);
/* Unprintable characters are replaced. */
__attribute__((format(printf, 2, 3))) void holding_set_problem(struct holding *holding,
							       const char *fmt, ...);
/* Saves the status that the next process starts with. Errors: -errno, logged. */
int holding_save(const struct holding *holding, const struct acme_standing *standing);
/* Validates and stores a bundle from the CA or another edge, and resets the failure count. Returns
 * false, with the reason in `reterr` (ACME_PROBLEM_TEXT), if nothing was changed. */
bool holding_take(struct holding *holding, struct span bundle, int64_t edition, const char *roots,
		  int64_t now_s, char *reterr);
/* Writes NAME.pem again if it has been changed or removed. */
void holding_mend(struct holding *holding);
