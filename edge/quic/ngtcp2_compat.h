/* SPDX-License-Identifier: Apache-2.0
 *
 * ngtcp2_compat: includes ngtcp2, and gives version 0.12 (Debian 12) the names of version 1.
 */
#pragma once

#include <ngtcp2/ngtcp2.h>

#include "core/base/span.h"

#define QUIC_OLD_API (NGTCP2_VERSION_NUM < 0x010000)

/* clang-format off */
#if QUIC_OLD_API
#define ngtcp2_encryption_level             ngtcp2_crypto_level
#define NGTCP2_ENCRYPTION_LEVEL_INITIAL     NGTCP2_CRYPTO_LEVEL_INITIAL
#define NGTCP2_ENCRYPTION_LEVEL_HANDSHAKE   NGTCP2_CRYPTO_LEVEL_HANDSHAKE
#define NGTCP2_ENCRYPTION_LEVEL_1RTT        NGTCP2_CRYPTO_LEVEL_APPLICATION
#define ngtcp2_ccerr                        ngtcp2_connection_close_error
#define ngtcp2_ccerr_set_transport_error    ngtcp2_connection_close_error_set_transport_error
#define ngtcp2_ccerr_set_application_error  ngtcp2_connection_close_error_set_application_error
#define ngtcp2_conn_info                    ngtcp2_conn_stat
#define ngtcp2_conn_get_conn_info           ngtcp2_conn_get_conn_stat
#define ngtcp2_conn_tls_handshake_completed ngtcp2_conn_handshake_completed
#define ngtcp2_conn_decode_and_set_remote_transport_params ngtcp2_conn_decode_remote_transport_params
#define ngtcp2_conn_shutdown_stream(conn, flags, id, error)      ngtcp2_conn_shutdown_stream(conn, id, error)
#define ngtcp2_conn_shutdown_stream_read(conn, flags, id, error) ngtcp2_conn_shutdown_stream_read(conn, id, error)
#define QUIC_NO_KEEP_ALIVE 0
#define QUIC_TOKEN(header) span_of((header)->token.base, (header)->token.len)
#else
#define QUIC_NO_KEEP_ALIVE UINT64_MAX
#define QUIC_TOKEN(header) span_of((header)->token, (header)->tokenlen)
#endif
/* clang-format on */
