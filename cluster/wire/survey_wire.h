/* SPDX-License-Identifier: Apache-2.0
 *
 * survey_wire: questions and answers of cluster/latency/survey.h to bytes and back. One thread at a
 * time.
 */
#pragma once

#include "cluster/latency/survey.h"
#include "cluster/wire/wire.h"

/* enum wire_outcome. The rows are the door's, and have not been looked at. */
int survey_decode(struct door *door, struct span bytes, struct survey_message *ret_message);
/* The length, or 0 when it does not fit. */
size_t survey_encode(const struct survey_message *message, uint8_t *at, size_t max);
