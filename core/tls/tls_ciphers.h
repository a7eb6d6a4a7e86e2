/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_ciphers: finds unknown entries in a cipher list, which OpenSSL would silently skip.
 */
#pragma once

#include "core/base/span.h"

/* The first entry of a TLS 1.2 cipher list, or of a TLS 1.3 cipher suite list, that selects
 * nothing; empty if there is none. Entries that remove or reorder ciphers are not checked. */
struct span cipher_names_unknown(const char *list, bool is_tls_1_3);
