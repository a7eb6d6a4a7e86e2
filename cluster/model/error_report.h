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

enum {
	ERROR_WINDOW_S = 3,
	ERROR_MAX_SERVICES = 64,
	ERROR_MAX_EDGES = 5, /* with a row of their own, for each service in a region's total */
};

/* One request. The keys are hashes that are the same at every edge. */
struct error_sample {
	uint32_t network; /* the client's /24 or /48 */
	uint32_t path;    /* without the query; 0: a fixed response or a redirect */
	uint32_t pattern; /* the path and the query's names, with IDs masked */
	bool failed;
	bool is_slow;    /* it counts as failed, although it was answered */
	bool is_suspect; /* its client fails while most do not; these count as one network */
	bool is_broken;  /* it failed without a 5xx status: it was cut off, or is a gRPC error */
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
	uint64_t edge;   /* in a region's total: member_id_number(); 0: all edges without a row */
	uint64_t n_slow; /* of the failures */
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

/* Leaves `service` and `edge` unchanged. */
void error_counts_add(struct error_counts *counts, const struct error_counts *more);

/* Adds to the row of the same service and edge. A full report shrinks. */
void error_report_add_row(struct error_report *report, const struct error_counts *counts);
/* Frees one row. It merges the rows of two edges if it can, and otherwise drops the service with
 * the fewest failures. */
void error_report_shrink(struct error_report *report);
void error_report_add(struct error_report *report, const struct error_report *more);
/* Marks the rows as those of one edge, so that a sum keeps them apart. */
void error_report_set_edge(struct error_report *report, uint64_t edge);
