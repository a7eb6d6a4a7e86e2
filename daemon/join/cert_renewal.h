/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_renewal: renews a member certificate from an issuer key, once half of its lifetime is over.
 * On a GTM it also renews the certificates of other members.
 */
#pragma once

#include "daemon/feature/feature.h"

extern const struct feature cert_renewal_feature;
