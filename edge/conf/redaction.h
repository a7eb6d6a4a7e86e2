/* SPDX-License-Identifier: Apache-2.0
 *
 * redaction: gives the access logs, the WAF audit logs and the process log the same secret names
 * and the same `truncate_addresses`. Threads: as for conf.h.
 */
#pragma once

#include "edge/conf/edge_conf.h"

void redaction_derive(struct conf *conf, struct edge_conf *edge);
