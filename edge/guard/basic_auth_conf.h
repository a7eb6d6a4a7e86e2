/* SPDX-License-Identifier: Apache-2.0
 *
 * basic_auth_conf: `guards[].basic`: a name and its password (RFC 7617).
 */
#pragma once

#include <stdbool.h>

struct basic_conf {
	bool set;
	const char *name;  /* of the rule */
	const char *realm; /* that the client shows to who is to type */
	const char *users; /* file: NAME:HASH, a line each */
	bool forward;      /* the origin gets the password, too */
	bool dry_run;
};
