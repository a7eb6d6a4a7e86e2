/* SPDX-License-Identifier: Apache-2.0
 *
 * default_admin_address: without --admin, selects a packaged daemon's unix socket, or else the
 * default port.
 */
#pragma once

#define LOCAL_ADMIN_PORT        "127.0.0.1:9101"
#define LOCAL_ADMIN_EDGE_SOCKET "/run/meridian-edge/admin.sock"
#define LOCAL_ADMIN_GTM_SOCKET  "/run/meridian-gtm/admin.sock"

/* Which daemon a command uses on a host that runs both. */
enum local_choice {
	LOCAL_GTM,
	LOCAL_EDGE,
	LOCAL_EITHER,   /* the default port if it is open, else the GTM */
	LOCAL_NO_GUESS, /* the default port: the command's effect depends on the daemon */
};

struct local_admin {
	enum local_choice choice;
	const char *address; /* NULL: not chosen yet */
	char hint[256];      /* for error messages: why no socket is used; "": one is */
};

/* Returns the address in the syntax of --admin. Only the first call probes the candidates. */
const char *local_admin_address(struct local_admin *local);

/* Describes the errno of a failed connect() to a unix socket. */
const char *local_admin_cause(int error);
