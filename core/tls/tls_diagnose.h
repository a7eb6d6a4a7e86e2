/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_diagnose: finds out why OpenSSL rejected a certificate or key file. OpenSSL's own texts ("no
 * start line", "interrupted or cancelled") name neither the cause nor the remedy. Any thread; the
 * functions read the files again. Texts are static.
 */
#pragma once

#include <openssl/x509.h>
#include <stdbool.h>

/* For a file that holds no PEM certificate, key or CRL. NULL: the cause is unknown. */
const char *tls_diagnose_encoding(const char *file);
/* For a key that did not load with its certificate. NULL: the cause is unknown. *ret_is_chain is
 * set to true if the fault is the order in the certificate file. */
const char *tls_diagnose_key(const char *certificate_file, const char *key_file,
			     bool *ret_is_chain);
/* Logs a warning if the certificate has expired or is not valid yet. */
void tls_diagnose_dates(const X509 *certificate, const char *file);
