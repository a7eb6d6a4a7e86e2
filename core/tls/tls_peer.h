/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_peer: the fields of the certificate that the peer presented.
 */
#pragma once

#include "core/base/arena.h"

struct tls_peer {
	struct span subject, issuer; /* RFC 4514: "CN=alice,O=Example" */
	struct span serial;          /* hex */
	struct span fingerprint;     /* SHA-256, hex */
	struct span der_base64;
};
