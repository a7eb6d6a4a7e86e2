/* SPDX-License-Identifier: Apache-2.0
 *
 * election: what an edge is to do about a certificate, by how it stands with it and how the others
 * do who serve it. All reckon alike, so nobody has to be voted for. Pure. docs/internals/acme.md
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "edge/acme/acme_conf.h"
#include "edge/acme/objects.h"
#include "edge/tls/validity.h"

/* The other edges that serve a certificate. */
struct acme_circle {
	const struct acme_board *board;
	const struct acme_certificate_conf *wanted;
	int64_t now_s;
};
/* The one behind `before`; the first behind NULL; NULL behind the last. */
const struct acme_standing *acme_circle_next(const struct acme_circle *circle,
					     const struct acme_standing *before);
/* One who has a newer edition, by chance; NULL: nobody. */
const struct acme_standing *acme_circle_source(const struct acme_circle *circle, int64_t edition,
					       uint64_t chance);
/* Who knows of the most failures to replace our edition; NULL: we do. */
const struct acme_standing *acme_circle_wiser(const struct acme_circle *circle,
					      const struct acme_standing *own);
/* This edge's position in the queue of edges that may order: 0 means that it is this edge's turn.
 * -1: another edge is ordering. Not for a ward. */
int acme_circle_position(const struct acme_circle *circle, const struct member_id *self,
			 const struct acme_standing *own);

/* Between 60% and two thirds of its life: the same for all edges, another for each certificate.
 * Between 43% and half of a lifetime under 10 days. */
int64_t acme_renew_at_s(uint64_t id, struct validity validity);
/* A time in the CA's window, the same for all edges, but early enough not to become overdue. */
int64_t acme_renew_in_window_s(uint64_t id, struct validity validity, struct acme_window window);
/* The delay until the next request for renewal information. `retry_after_s` is 0 if the CA sent
 * none; `n_transient` counts consecutive transient errors; `first_s` is acme.retry. */
int64_t acme_poll_delay_s(int64_t first_s, int64_t retry_after_s, uint32_t n_transient,
			  struct validity validity);
/* After three quarters of its life. */
int64_t acme_overdue_at_s(struct validity validity);
/* After so many failures in a row. `validity`: of the certificate in use, or zeroes. */
int64_t acme_pause_s(int64_t first_s, uint32_t n_failures, struct validity validity,
		     uint64_t chance);
