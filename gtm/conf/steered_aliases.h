/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_aliases: finds the CNAME and ALIAS records that lead to steered names, so that edges keep
 * a request for such a host in the regions of that name. The thread that loads a configuration.
 */
#pragma once

#include "gtm/conf/compiled.h"

/* Sets the `aliases` of config->steering.conf, in conf's memory. Errors: -ENOMEM. */
int steered_aliases_list(struct gtm_config *config);
