/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_origin_client: sends one HTTP/1.1 request to an origin, then keeps the connection alive or
 * closes it. Worker thread only. The struct lives in the setup's arena, which must last until
 * on_done, on_failed or cancel(). on_head needs no request; on_body follows want_body(). A response
 * that ends before the request is fully sent closes the connection, and on_done still follows.
 */
#pragma once

#include "edge/http/transport.h"

/* A requester_begin_fn. setup is copied; setup->conn is moved, also on failure. Errors: -ENOBUFS.
 */
int h1_client_begin(const struct requester_setup *setup, struct requester **ret_requester);
