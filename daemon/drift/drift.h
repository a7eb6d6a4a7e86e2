/* SPDX-License-Identifier: Apache-2.0
 *
 * drift: the feature that publishes this member's RECORD_CONFIG, and exports the drift metric.
 */
#pragma once

#include "daemon/feature/feature.h"

extern const struct feature drift_feature;
