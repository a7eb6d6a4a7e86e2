/* SPDX-License-Identifier: Apache-2.0
 *
 * validity: from when to when a certificate holds. Any thread.
 */
#pragma once

#include <stdint.h>

struct x509_st;

struct validity {
	int64_t from_s, until_s; /* since 1970; 0: it cannot be read */
};

struct validity validity_of(const struct x509_st *certificate);
