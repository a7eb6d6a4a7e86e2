/* SPDX-License-Identifier: Apache-2.0
 *
 * own_problems: polls this member's sources, and offers the result to other members. Gossip carries
 * only its digest, in the configuration record. Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

#define OWN_PROBLEMS_PATH "/problems/own"

extern const struct feature own_problems_feature;

/* The problem_digest() of the last poll. 0: there was none. */
uint64_t own_problems_digest(void);
