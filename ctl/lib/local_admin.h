/* SPDX-License-Identifier: Apache-2.0
 *
 * local_admin: chooses the admin endpoint on this host when the operator has named none. The
 * candidates are the sockets of the packaged daemons, then the default port.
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
	char note[256];      /* for error messages: why no socket is used; "": one is */
};

/* In the syntax of --admin. Only the first call probes the candidates. */
const char *local_admin_address(struct local_admin *local);

/* Why connecting to a unix socket failed with this errno. */
const char *local_admin_cause(int error);
