/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_requests: applies the PURGE requests that workers have accepted, like the admin API's
 * purges. Control thread only.
 */
#pragma once

#include "edge/exchange/route/purge_stage.h"

struct edge_control;

struct purge_inbox *purge_requests_open(struct edge_control *control);
void purge_requests_close(struct edge_control *control); /* after the mailbox has closed */
