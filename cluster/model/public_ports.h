/* SPDX-License-Identifier: Apache-2.0
 *
 * public_ports: the ports at which clients reach an edge. The edge publishes them. The default
 * probe connects to the TCP ports, and HTTPS records advertise the HTTP/3 ports.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { MAX_PUBLIC_PORTS = 8 };

/* The client probes that a port answers. The bits are on the wire. */
enum {
	OFFER_CLEARTEXT = 1,
	OFFER_TLS = 2,
	OFFER_HOST = 4, /* with OFFER_TLS: the port serves the offer's host */
	OFFER_QUIC = 8,
};
enum { OFFER_HOST_MAX = 64 };

/* All zero if the node fact had no room for it. */
struct probe_offer {
	uint8_t ports[MAX_PUBLIC_PORTS]; /* OFFER_ bits for each TCP port */
	uint32_t service;                /* error_service_key() of the host's service */
	char host[OFFER_HOST_MAX];
};

static inline bool probe_offer_host_ok(const char *host)
{
	return !host[strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789-_.")];
}

struct public_ports {
	bool is_published; /* false: a GTM, or an edge whose ports are not known */
	uint8_t n;
	struct public_port {
		uint16_t port;
		uint8_t addresses; /* bit i: the port is open at the edge's i-th address */
	} at[MAX_PUBLIC_PORTS];    /* the most important first */
	uint8_t n_http3;
	/* UDP. A port without `addresses` is reachable only through a load balancer. */
	struct public_port http3[MAX_PUBLIC_PORTS];
	struct probe_offer offer;
};
