/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_resume: a client's cached TLS session for one server, which saves the next full handshake.
 * Resumption skips verification, so use one per name, context and address. One thread.
 */
#pragma once

#include <stdbool.h>

struct tls_resume;

/* The caller gets one reference. Errors: -ENOMEM. */
int tls_resume_new(struct tls_resume **ret_resume);
struct tls_resume *tls_resume_ref(struct tls_resume *resume);
void tls_resume_unref(struct tls_resume *resume); /* NULL is fine */
/* True if a session is cached and still resumable. */
bool tls_resume_has(const struct tls_resume *resume);
