/* SPDX-License-Identifier: Apache-2.0
 *
 * edns: reads a query's OPT record (RFC 6891). answer_priv.h declares the writer. Any
 * thread.
 */
#pragma once

#include "gtm/answer/query_parse.h"

/* Takes the record's fields. Returns QUERY_OK, QUERY_BADVERS or QUERY_FORMERR. */
enum query_outcome edns_read_opt(uint16_t class, uint32_t ttl, struct span rdata,
				 struct query *query);
/* The network to steer for: the query's client subnet if it has one, else its sender. */
struct client_net edns_client_net(const struct query *q, const struct addr *from);
