/* SPDX-License-Identifier: Apache-2.0
 *
 * check_token: only check_runner.c writes it.
 */
#include "daemon/rollout/check_token.h"

_Atomic uint64_t check_token;
