/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_settings: the part of a GTM's prediction that needs no sampled query. Any thread.
 */
#pragma once

#include "gtm/predict/dns_effects.h"

extern const char *const dns_predicted_keys[]; /* for struct reload_program */

/* Adds a spillover threshold below the load to the finished report, which may be NULL, and the
 * records for caa_check(). */
void dns_settings_predict(json_t *report, const struct dns_effects_side *before,
			  const struct dns_effects_side *after);
