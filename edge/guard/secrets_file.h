/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_file: a file of secrets by name, NAME:SECRET[:REMARK] a line, as `htpasswd` writes it.
 * Empty lines and those that begin with # are passed over. A byte order mark and blanks around a
 * name or a secret are ignored. Immutable; any thread.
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

/* For a kept_setup's read(). */
int named_read(struct span text, const struct named_checks *checks, struct kept_text **ret_made,
	       char *reterr);
/* Borrowed from the text; NULL: nobody has this name. */
const struct named *named_find(struct kept_text *text, struct span name);
/* Always the same one for the same name, whoever has it; NULL: there is none at all. */
const struct named *named_any(struct kept_text *text, struct span name);
