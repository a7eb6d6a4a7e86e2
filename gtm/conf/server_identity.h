/* SPDX-License-Identifier: Apache-2.0
 *
 * server_identity: what the configuration lets the server say of itself, and its secrets for
 * cookies.
 */
#pragma once

#include "gtm/answer/server_identity.h"
#include "gtm/conf/gtm_conf.h"

/* Borrows from the configuration. What is wrong is added to conf's errors. Errors: -ENOMEM, -EIO.
 */
int gtm_self_read(struct conf *conf, const struct gtm_dns_conf *dns, struct server_self *ret_self);
