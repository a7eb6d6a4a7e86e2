/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_file: parses a file of NAME:SECRET[:REMARK] lines, as `htpasswd` writes it. It ignores
 * empty lines, # comments, byte order marks, and blanks around a name or a secret. Immutable; any
 * thread.
 */
#pragma once

#include "edge/guard/credential_source.h"

struct secret_entry {
	struct span name;
	struct span secret;   /* without the blanks around it */
	struct span verbatim; /* the secret with those blanks */
	bool has_remark;
};

/* Each returns a static text that does not show the secret, or NULL. */
struct secret_checks {
	const char *(*error)(const struct secret_entry *line); /* the file is refused */
	const char *(*warning)(
		const struct secret_entry *line); /* the line will not work as meant */
};

/* For a cred_setup's read(). */
int secrets_file_read(struct span text, const struct secret_checks *checks,
		      struct cred_data **ret_data, char *reterr);
/* The entry is borrowed from the data. Returns NULL for an unknown name. */
const struct secret_entry *secrets_file_find(struct cred_data *data, struct span name);
/* Picks an arbitrary entry, always the same for one name. Returns NULL if the file has none. */
const struct secret_entry *secrets_file_any(struct cred_data *data, struct span name);
