/* SPDX-License-Identifier: Apache-2.0
 *
 * client_probe: one probe that an edge's worker must answer (probe_protocol.h), without TLS, with
 * TLS, or over UDP. The loop's thread.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "core/net/conn.h"

struct client_probe {
	/* The caller sets these, and zeroes the rest. */
	enum reach_layer layer;    /* not LAYER_BASIC or LAYER_CERTIFICATE */
	char host[OFFER_HOST_MAX]; /* "": no SNI and no certificate check */
	uint32_t timeout_ms;
	/* Runs once, from the loop, and may free the probe. The outcome is an enum reach_outcome,
	 * or negative after a local error or a response from another kind of server. */
	void (*fn)(int outcome, void *arg);
	void *arg;
	/* For fn to read: */
	int certificate;     /* an enum reach_outcome; negative: not checked */
	uint32_t elapsed_ms; /* without the stalls of this thread */
	/* Private. */
	struct loop *loop;
	mono_t began_at;
	struct loop_timer tick;
	struct conn *conn;
	struct loop_io udp;
	bool has_udp;
	int start_outcome;
	size_t n_received;
};

/* Creates the context for client_probe_start(). Errors: -ENOMEM. */
int client_probe_tls_new(struct tls_context **ret_tls);
void client_probe_start(struct client_probe *probe, struct loop *loop, const struct addr *addr,
			struct tls_context *tls);
/* fn will not run. Safe on a zeroed or finished probe. */
void client_probe_stop(struct client_probe *probe);
