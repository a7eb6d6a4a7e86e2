/* SPDX-License-Identifier: Apache-2.0
 *
 * error_report: the evidence from real traffic: counts of a service's sampled requests in the last
 * seconds, at one edge or several (docs/internals/health.md). A *group* is one kind of request or
 * one client network. An edge lists the groups that fail, there or at any other edge, so that a GTM
 * can compare like with like. Reports of different edges add up. Pure; any thread.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	ERROR_WINDOW_S = 3,
	ERROR_SAMPLES_PER_S = 128, /* for each service, by all workers of an edge together */
	ERROR_MAX_SERVICES = 64,
	ERROR_MAX_EDGES = 5, /* with a row of their own, for each service in a region's total */
	ERROR_MAX_KINDS = 5,
	ERROR_MAX_GROUPS = 8, /* the kinds, and then the networks */
};

struct error_ratio {
	uint32_t requests, failures;
};

struct error_group {
	uint32_t key; /* the same at every edge; 0: the slot is free */
	struct error_ratio count;
};

static inline uint32_t error_kind_key(uint64_t hash)
{
	return (uint32_t)hash & ~1U;
}

static inline uint32_t error_network_key(uint64_t hash)
{
	return (uint32_t)hash | 1;
}

static inline bool error_key_is_network(uint32_t key)
{
	return key & 1;
}

/* The slots for a key of this type are from error_slots_begin() up to error_slots_end(). */
static inline size_t error_slots_begin(uint32_t key)
{
	return error_key_is_network(key) ? ERROR_MAX_KINDS : 0;
}

static inline size_t error_slots_end(uint32_t key)
{
	return error_key_is_network(key) ? ERROR_MAX_GROUPS : ERROR_MAX_KINDS;
}

struct error_counts {
	uint32_t service;  /* error_service_key() */
	uint32_t load_rps; /* of the edges that contributed; the others had no failure */
	struct error_ratio all;
	/* Parts of `all`, from networks that keep failing while others are served. Suspects were
	 * served before; the ignored never were. Neither counts in the group of a kind. */
	struct error_ratio suspects, ignored;
	uint32_t n_slow, n_refused; /* of the failures: unusually slow; an unusual 4xx */
	struct error_group groups[ERROR_MAX_GROUPS];
	uint64_t networks, failed_networks; /* bitmaps, by hash */
	uint64_t edge; /* in a region's total: member_id_number(); 0: all edges without a row */
};

/* A service has a row if requests have failed, or if its groups answer another edge's row. */
struct error_report {
	bool is_present;   /* false: the sender does not count failures */
	bool is_truncated; /* a service without a row may have failures too */
	bool lacks_groups; /* the report had no room for them */
	uint32_t n_rows;
	struct error_counts rows[ERROR_MAX_SERVICES]; /* the most failures first */
};

/* Identifies a service on the wire, here and in the load fact's request rates. */
uint32_t error_service_key(const char *service);

/* Checks that counts received from the network are consistent. */
bool error_counts_valid(const struct error_counts *counts);
/* Leaves `service` and `edge` unchanged. */
void error_counts_add(struct error_counts *counts, const struct error_counts *more);
/* Adds to the group of the same key, or replaces one with fewer failures. */
void error_counts_add_group(struct error_counts *counts, struct error_group group);
struct error_ratio error_counts_group(const struct error_counts *counts, uint32_t key);
/* True if so many requests fail that other edges should count the row's groups. */
bool error_counts_ask(const struct error_counts *counts);

/* Adds to the row of the same service and edge. A full report shrinks. */
void error_report_add_row(struct error_report *report, const struct error_counts *counts);
/* Frees some space. In order of preference, it drops a row without failures, drops the groups of
 * one row, merges the rows of two edges, or drops the service with the fewest failures. */
void error_report_shrink(struct error_report *report);
void error_report_add(struct error_report *report, const struct error_report *more);
/* Marks the rows with failures as those of one edge, so that a sum keeps them apart. */
void error_report_set_edge(struct error_report *report, uint64_t edge);
