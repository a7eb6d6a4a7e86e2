/* SPDX-License-Identifier: Apache-2.0
 *
 * http01_tokens: the http-01 challenges (RFC 8555 8.3) that workers answer at one moment: a
 * snapshot.
 */
#pragma once

#include "core/base/span.h"
#include "core/event/snapshot.h"

#define ACME_PATH "/.well-known/acme-challenge/"

struct acme_challenge;

/* Copies. NULL without memory. */
struct snapshot *acme_tokens_new(const struct acme_challenge *challenges, size_t n);
/* The body for this request, borrowed from the snapshot; empty: it is no challenge of ours. */
struct span acme_tokens_find(const struct snapshot *snapshot, struct span host, struct span path);
