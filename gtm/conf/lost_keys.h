/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_keys: keeps an automatic policy from creating first keys for a zone that was signed before,
 * because they would not match the parent's DS record. The evidence is this GTM's list of signed
 * zones or, after the loss of the whole disk, the DS record itself.
 */
#pragma once

#include "gtm/conf/compiled.h"

/* Withholds such zones until their keys are restored, imported or reset. Call it before first keys
 * are saved. Blocks for up to 2 s, and only if a zone has no keys. Errors: -ENOMEM, -errno. */
int lost_keys_detect(const struct gtm_config *config);
