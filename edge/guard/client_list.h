/* SPDX-License-Identifier: Apache-2.0
 *
 * client_list: a file of prefixes, one a line; what stands behind '#' or ';' is for people.
 */
#pragma once

#include "core/base/addr.h"
#include "edge/guard/credential_source.h"

/* For struct kept_setup. The first line that is wrong is named. */
int client_list_read(struct span text, int arg, struct kept_text **ret_made, char *reterr);
/* Is it in one of them? `list` is one that was read so. */
bool client_list_has(struct kept_text *list, const struct addr *client);
