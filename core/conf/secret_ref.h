/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_ref: the file that stands for a secret in a revision. It is one line of JSON with the
 * secret's name, audience and ID, so the operator's signature covers them. Pure.
 *
 * A secret travels as a salted value: the salt, then the value. The ID is an HMAC of the other
 * fields and the value under the salt. A member without the salt cannot test guesses of the value,
 * and a reference with a wider audience does not match it.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/json.h"

#define SECRET_REF_DIR ".secrets"
/* Has the secrets' encrypted copies, which only operator keys open. */
#define SECRET_COPY_DIR ".sealed"
/* Starts the name of a secret that replaces a file of the directory. The file's path follows. */
#define SECRET_FILE_PREFIX "./"

enum {
	SECRET_MAX_BYTES = 100 << 10,
	SECRET_MAX_COUNT = 2000, /* in one revision */
	SECRET_SALT_BYTES = 32,
	SECRET_SALTED_MAX_BYTES = SECRET_SALT_BYTES + SECRET_MAX_BYTES,
	SECRET_ID_BYTES = 16,
	SECRET_NAME_MAX = 128, /* with the NUL; not for files */
	SECRET_REF_PATH_MAX = sizeof(SECRET_REF_DIR) + SECRET_NAME_MAX,
	SECRET_REF_MAX_BYTES = 4096,
};

struct secret_ref {
	char name[514];
	char regions[1024]; /* separated by commas; empty: all */
	unsigned roles;     /* bits of enum member_role */
	char id[2 * SECRET_ID_BYTES + 1];
};

/* 1 to 127 letters, digits, '-', '_' and '.'; a letter or digit is first. */
bool secret_ref_name_ok(struct span name);
/* Writes the name for a path in the directory, without `.` and `..`. False: the path leaves the
 * directory, or is too long. */
bool secret_ref_file_name(struct span path, char *ret_name, size_t size);
bool secret_ref_is_file(const struct secret_ref *ref);
bool secret_is_copy(const char *path); /* of a file of a revision */
/* "edge", "gtm" or "edge,gtm". Parsing returns 0 for other text. */
const char *secret_ref_roles_text(unsigned roles);
unsigned secret_ref_roles_parse(const char *text);
/* Where a revision has the reference of this name. Returns `ret_path`. */
const char *secret_ref_path(const char *name, char ret_path[SECRET_REF_PATH_MAX]);

/* Sets the ID from the other fields. False: `salted` has an invalid size. */
bool secret_ref_set_id(struct secret_ref *ref, struct span salted);
bool secret_ref_matches(const struct secret_ref *ref, struct span salted);

void secret_ref_print(const struct secret_ref *ref, struct buf *out);
/* Consumes the first line of `rest`. */
bool secret_ref_parse(struct span *rest, struct secret_ref *ret_ref);
/* False if this file of a revision is not a reference. */
bool secret_ref_of_file(const char *path, struct span content, struct secret_ref *ret_ref);
