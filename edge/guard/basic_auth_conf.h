/* SPDX-License-Identifier: Apache-2.0
 *
 * basic_auth_conf: `guards[].basic`: HTTP Basic authentication (RFC 7617).
 */
#pragma once

#include <stdbool.h>

struct basic_conf {
	bool set;
	const char *name;  /* of the rule */
	const char *realm; /* shown in the client's password prompt */
	const char *users; /* file of NAME:HASH lines */
	bool forward;      /* forwards the password to the origin */
	bool dry_run;
};
