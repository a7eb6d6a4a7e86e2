/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_file: parses a file of NAME:SECRET[:REMARK] lines, as `htpasswd` writes it. It ignores
 * empty lines, # comments, byte order marks, and blanks around a name or a secret. Immutable; any
 * thread.
 */
#pragma once

#include "edge/guard/credential_source.h"

struct named {
	struct span name;
	struct span secret;   /* without the blanks around it */
	struct span verbatim; /* the secret with those blanks */
	bool has_remark;
};

/* Each returns a static text that does not show the secret, or NULL. */
struct named_checks {
	const char *(*error)(const struct named *line);   /* the file is refused */
	const char *(*warning)(const struct named *line); /* the line will not work as meant */
};

/* For a cred_setup's read(). */
int named_read(struct span text, const struct named_checks *checks, struct kept_text **ret_made,
	       char *reterr);
/* The entry is borrowed from the data. Returns NULL for an unknown name. */
const struct named *named_find(struct kept_text *text, struct span name);
/* Picks an arbitrary entry, always the same for one name. Returns NULL if the file has none. */
const struct named *named_any(struct kept_text *text, struct span name);
