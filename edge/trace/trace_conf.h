/* SPDX-License-Identifier: Apache-2.0
 *
 * trace_conf: the `tracing` section. edge/conf/tracing_conf.c documents the keys.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum trace_accept { TRACE_ACCEPT_NEVER, TRACE_ACCEPT_TRUSTED, TRACE_ACCEPT_ALWAYS };

struct request_header;

struct trace_conf {
	bool set;
	uint32_t one_in;                                /* 0: none */
	int accept;                                     /* enum trace_accept */
	const char *endpoint, *ca, *authorization_file; /* NULL: none */
	struct request_header *headers;
	size_t n_headers;
	int64_t timeout_ms;
	const char *service_name;
	bool exemplars;
};

/* What a worker needs for tracing. */
struct tracer {
	const struct trace_conf *conf;
	struct trace_ring *ring; /* the exporter's; NULL: spans are not exported */
};
