/* SPDX-License-Identifier: Apache-2.0
 *
 * validity: see the header.
 */
#include "edge/tls/validity.h"

#include <openssl/x509.h>

#include <time.h>

static int64_t seconds_of(const ASN1_TIME *moment)
{
	struct tm parts;

	return ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

struct validity validity_of(const X509 *certificate)
{
	return (struct validity){ .from_s = seconds_of(X509_get0_notBefore(certificate)),
				  .until_s = seconds_of(X509_get0_notAfter(certificate)) };
}
