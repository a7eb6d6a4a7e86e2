/* SPDX-License-Identifier: Apache-2.0
 *
 * self_check: the edge's own faults, as opposed to those of its origins: a stuck worker, refused
 * connections, a crash loop and invalid certificates. They change the health that services report
 * (withdrawal.h), /healthz and the list of problems. Control thread only.
 */
#pragma once

#include "edge/worker/worker.h"

struct edge_control;
struct self_check;
struct service_report;

struct self_check *self_check_new(struct edge_control *control); /* NULL: out of memory */
void self_check_free(struct self_check *check);                  /* accepts NULL */
/* Sets the workers' descriptor limits, and where they record refusals. */
void self_check_setup_workers(struct self_check *check, struct edge_worker_setup *setup);
/* Call before the first report to the cluster. The checks then run once a second. */
void self_check_start(struct self_check *check);
/* Call when the edge stops or is replaced. The last result stays in force. */
void self_check_stop(struct self_check *check);
/* Call after the configuration or the certificates have changed. */
void self_check_certs_changed(struct self_check *check);

/* Lowers the health that the service has by its origins. `check` may be NULL. */
void self_check_adjust(const struct self_check *check, struct service_report *report);
/* Whether the edge has lately refused clients for lack of resources. `check` may be NULL. */
bool self_check_is_full(const struct self_check *check);
/* Why /healthz fails: a literal, or NULL. */
const char *self_check_unready(const struct self_check *check);
