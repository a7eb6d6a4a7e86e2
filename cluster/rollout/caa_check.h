/* SPDX-License-Identifier: Apache-2.0
 *
 * caa_check: whether CAA records (RFC 8659) would stop the CA from issuing an edge's certificates.
 * It joins two reports of prediction.h, which may be invalid or NULL. Pure.
 *
 * An edge's "acme" is {ca: HOST, identities: [DOMAIN], hosts: [{host, method, new}]}. A GTM's "caa"
 * and "caa_before" map names, with the final dot, to [{critical, tag, value}], or to null for a
 * delegation. They have each apex, and each name that a wildcard's records must not match.
 */
#pragma once

#include "core/base/json.h"

/* Appends each finding to the report of the member whose change causes it. */
void caa_check(json_t *edge, json_t *gtm);
