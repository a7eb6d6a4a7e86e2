/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_upgrade: refuses a binary upgrade that would replace a valid certificate with one that has
 * expired or is not valid yet. The new process has only the files. Control thread.
 */
#pragma once

#include "edge/conf/edge_env.h"

/* In the old process, when the new one starts. */
void cert_upgrade_offer(const struct edge_env *env, const struct edge_certs *certs);
/* In the new process. Errors: -EKEYREJECTED, which is logged. */
int cert_upgrade_check(const struct edge_env *env, const struct edge_certs *certs);
