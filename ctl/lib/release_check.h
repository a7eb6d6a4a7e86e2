/* SPDX-License-Identifier: Apache-2.0
 *
 * release_check: keeps meridianctl from members that are too old for it, which may ignore a
 * parameter and report success.
 */
#pragma once

#include "ctl/lib/command.h"

struct release_check {
	struct ctl *ctl; /* for warnings */
	bool is_done;
	char version[32]; /* of the connected member, if it is too old */
	json_t *too_old;  /* owned; the versions of other such members, by name; may be NULL */
};

/* Like api_send(). If the endpoint has a `release` check, a request fails unsent if the connected
 * member or the named one is too old. The first request warns of other such members. */
void release_check_send(const struct api_endpoint *endpoint, const struct api_request *req,
			struct api_response *ret_resp);
