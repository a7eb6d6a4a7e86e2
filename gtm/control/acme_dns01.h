/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_dns01: serves the ACME DNS-01 challenges that edges request by gossip, and publishes the
 * outcome of each. Control thread.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct acme_dns01;
struct daemon;

struct acme_dns01 *acme_dns01_new(const struct daemon *daemon); /* NULL: out of memory */
void acme_dns01_free(struct acme_dns01 *dns01);                 /* accepts NULL */
/* Call with each view. True if the challenge records have changed. */
bool acme_dns01_update(struct acme_dns01 *dns01, const struct gtm_config *config);
/* The challenge records for the zones of `config`: a reference, or NULL. */
struct overlay *acme_dns01_overlay(struct acme_dns01 *dns01, const struct gtm_config *config);
/* Whether an edge has yet to complete or fail its first order of a certificate. */
bool acme_dns01_awaits_certificate(const struct acme_dns01 *dns01);
