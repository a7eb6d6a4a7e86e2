/* SPDX-License-Identifier: Apache-2.0 */
#include "core/net/peer_cert.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "core/net/conn_priv.h"

enum peer_cert_status peer_cert_check(const struct conn *conn, const char *host)
{
	X509 *leaf = SSL_get0_peer_certificate(conn->tls->ssl);

	if (!leaf ||
	    X509_check_host(leaf, host, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) != 1)
		return PEER_CERT_WRONG_NAME;
	if (X509_cmp_current_time(X509_get0_notAfter(leaf)) < 0)
		return PEER_CERT_EXPIRED;
	return X509_cmp_current_time(X509_get0_notBefore(leaf)) > 0 ? PEER_CERT_NOT_YET_VALID
								    : PEER_CERT_VALID;
}
