/* SPDX-License-Identifier: Apache-2.0
 *
 * readiness: /readiness and its metrics: whether each region and each GTM could be lost
 * (docs/guides/operations/readiness.md). It is idle without readers. Control thread only.
 */
#pragma once

struct gtm_control;

/* Errors: -ENOMEM. */
int readiness_open(struct gtm_control *control);
/* Just before the admin port closes. A second call does nothing. */
void readiness_close(struct gtm_control *control);
