/* SPDX-License-Identifier: Apache-2.0
 *
 * ocsp_stapling: fetches and verifies OCSP responses, and staples them to TLS contexts (RFC 6066
 * 8). A response is fetched at once, and refreshed halfway to its expiry. If that fails, the old
 * one is served until it expires. Control thread.
 */
#pragma once

#include "core/event/loop.h"
#include "core/tls/tls.h"

struct stapler;

enum { STAPLER_MAX_FETCHES = 32 }; /* OCSP requests in flight; the others wait */

int stapler_new(struct loop *loop, struct stapler **ret_stapler);
void stapler_free(struct stapler *stapler); /* accepts NULL */
/* Replaces the contexts, and takes references. Certificates without an issuer in their chain or
 * without a responder URL are skipped. A response that is already cached is stapled at once.
 * Errors: -ENOMEM (some contexts may get no response). */
int stapler_set(struct stapler *stapler, struct tls_context *const *contexts, size_t n_contexts);

/* The delay until the next request: after a good response; after consecutive failures (>= 1). */
int64_t stapler_refresh_s(int64_t now_s, int64_t until_s);
int64_t stapler_retry_s(unsigned n_failures);
