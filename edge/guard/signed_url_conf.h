/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url_conf: `guards[].signed_url`: expiring URLs that are signed with a shared key.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct signed_conf {
	bool set;
	const char *name;        /* of the rule */
	const char *keys;        /* file of ID:SECRET lines */
	const char **parameters; /* the signed query parameters; default: all */
	size_t n_parameters;
	bool parameters_set;
	bool dry_run;
};
