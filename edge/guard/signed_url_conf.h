/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url_conf: `guards[].signed_url`: who got the URL from somebody with a key, and in time.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct signed_conf {
	bool set;
	const char *name;        /* of the rule */
	const char *keys;        /* file: ID:SECRET, a line each */
	const char **parameters; /* of the query that are signed; not set: all */
	size_t n_parameters;
	bool parameters_set;
	bool dry_run;
};
