/* SPDX-License-Identifier: Apache-2.0
 *
 * public_ports: the ports at which clients reach an edge. The edge publishes them. The default
 * probe connects to the TCP ports, and HTTPS records advertise the HTTP/3 ports.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { MAX_PUBLIC_PORTS = 8 };

struct public_ports {
	bool is_published; /* false: an edge of release 0.1.0, or a GTM */
	uint8_t n;
	struct public_port {
		uint16_t port;
		uint8_t addresses; /* bit i: the port is open at the edge's i-th address */
	} at[MAX_PUBLIC_PORTS];    /* the most important first */
	uint8_t n_http3;
	/* UDP. A port without `addresses` is reachable only through a load balancer. */
	struct public_port http3[MAX_PUBLIC_PORTS];
};
