/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_state: how this edge stands with one certificate, in memory and on disk: NAME.pem, from
 * which listeners serve, and NAME.json, so that a restart neither orders again nor forgets a pause.
 * Control thread; it waits for the disk.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "edge/acme/cert_bundle.h"

struct holding {
	const struct acme_certificate_conf *wanted; /* borrowed */
	struct acme_standing standing;
	struct buf bundle;        /* of that edition, */
	struct validity validity; /* as is this; zeroes: we never had one */
	uint64_t file_stamp;
	char problem[ACME_PROBLEM_TEXT];
};

/* As the disk has it. What is damaged, or is for other hosts or of another authority, is as good as
 * none. It must not move afterwards. */
void holding_init(struct holding *holding, const struct acme_certificate_conf *wanted);
void holding_fini(struct holding *holding);
/* What is not printable is replaced. */
__attribute__((format(printf, 2, 3))) void holding_set_problem(struct holding *holding,
							       const char *fmt, ...);
/* What the next life is to begin with. Errors: -errno, logged. */
int holding_save(const struct holding *holding, const struct acme_standing *standing);
/* A bundle from the authority or from another edge is judged and written, and failures are
 * forgotten. False: all is as it was, and `reterr` (ACME_PROBLEM_TEXT) says why. */
bool holding_take(struct holding *holding, struct span bundle, int64_t edition, const char *roots,
		  int64_t now_s, char *reterr);
/* Writes NAME.pem again, if somebody has changed or removed it. */
void holding_mend(struct holding *holding);
