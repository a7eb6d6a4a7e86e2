/* SPDX-License-Identifier: Apache-2.0
 *
 * sni_certs_stamp: recognizes unchanged certificate files without reading them.
 */
#pragma once

#include "edge/tls/sni_certs.h"

/* A hash of the files' inodes, sizes and times. It is 0 if one is unreadable, or so new that a
 * further change might leave its times the same. `key_file` may be NULL. */
uint64_t cert_stamp_of_files(const char *certificate_file, const char *key_file);
/* Whether the set that was given to cert_set_reuse() holds the files of this stamp. */
bool cert_set_can_reuse(const struct cert_set *set, uint64_t stamp);
/* As cert_set_add(), for a caller that already has the stamp. */
int cert_set_add_stamped(struct cert_set *set, const char *certificate_file, const char *key_file,
			 uint64_t stamp, char *reterr);
