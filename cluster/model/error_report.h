/* SPDX-License-Identifier: Apache-2.0
 *
 * error_report: failure counts of a service's sampled requests in the last seconds, at one edge or
 * several. It names the client network and the path with the most failures, so that a GTM can
 * exclude them. Reports of different edges add up. Pure; any thread.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { ERROR_WINDOW_S = 3, ERROR_MAX_SERVICES = 64 };

/* One request. The keys are hashes that are the same at every edge. */
struct error_sample {
	uint32_t network; /* the client's /24 or /48 */
	uint32_t path;    /* without the query; 0: a fixed response or a redirect */
	uint32_t pattern; /* the path and the query's names, with IDs masked */
	bool failed;
};

struct error_ratio {
	uint32_t requests, failures;
};

struct error_group {
	uint32_t key;
	struct error_ratio count;
};

struct error_counts {
	uint32_t service;  /* error_service_key() */
	uint32_t load_rps; /* of the edges that contributed; the others had no failure */
	struct error_ratio all;
	struct error_group worst_network, worst_path;
	struct error_ratio other_paths;     /* without the failures of the worst network */
	uint64_t networks, failed_networks; /* bitmaps, by hash */
};

/* Only services with failures have a row. */
struct error_report {
	bool is_present;   /* false: the sender does not count failures */
	bool is_truncated; /* a service without a row may have failures too */
	uint32_t n_rows;
	struct error_counts rows[ERROR_MAX_SERVICES]; /* the most failures first */
};

/* Identifies a service on the wire, here and in the load fact's request rates. */
uint32_t error_service_key(const char *service);
/* Counts the samples of one window, and reorders them. Leaves `service` and `load_rps` at 0. */
struct error_counts error_counts_of(struct error_sample *samples, size_t n);
/* True if other paths exist and fail much less often than the worst one. */
static inline bool error_is_one_path(double worst_ratio, double other_requests,
				     double other_failures)
{
	return other_failures < other_requests * worst_ratio / 4;
}
/* Checks that counts received from the network are consistent. */
bool error_counts_valid(const struct error_counts *counts);

/* Adds to the row of the same service. A full report drops the row with the fewest failures. */
void error_report_add_row(struct error_report *report, const struct error_counts *counts);
void error_report_add(struct error_report *report, const struct error_report *more);
const struct error_counts *error_report_find(const struct error_report *report, uint32_t service);
