/* SPDX-License-Identifier: Apache-2.0
 *
 * service_codec: an edge's service health report, encoded as up to FACT_MAX_PAGES facts.
 *
 * The first FACT_MAX_SERVICES services are plain rows. The others are compressed into a field of
 * the same pages, so a large report needs no further fact keys. Pages arrive one by one. Each page
 * of a multi-page report starts with the same layout stamp, which changes when the list of services
 * changes. One thread at a time.
 */
#pragma once

#include "cluster/codec/fact_codec.h"
#include "cluster/model/service_limits.h"
#include "cluster/swim/fact_table.h"

struct service_pages {
	struct buf pages[FACT_MAX_PAGES];
	unsigned n;
};

/* Call service_pages_fini() after a failure too. Errors: -ENOMEM, -EINVAL (an invalid row),
 * -E2BIG (a limit of cluster/model/service_limits.h is exceeded). */
int service_pages_pack(const struct view_service *services, size_t n,
		       struct service_pages *ret_pages);
void service_pages_fini(struct service_pages *pages);

/* True if all pages of one report are present. Decodes nothing. */
bool service_pages_are_complete(const struct facts *facts);
/* Sets the services of `out`, sorted and allocated in `view`. Invalid rows are left out. False:
 * out of memory. */
bool service_pages_unpack(struct pb_decoder *decoder, const struct facts *facts, struct view *view,
			  struct view_member *out);
