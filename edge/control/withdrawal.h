/* SPDX-License-Identifier: Apache-2.0
 *
 * withdrawal: decides whether an edge with a fault of its own takes a service out of DNS.
 *
 * The edge first reports the service as degraded, which moves no client but shows the fault to
 * other edges. It reports it as down only while enough of them are healthy. GTMs of every release,
 * region summaries and rescue therefore need nothing but the service's health. Its share marks the
 * report (view.h). Pure. One step is one second.
 */
#pragma once

#include "cluster/model/view.h"

/* Turns a symptom into a fault that outlasts it, for longer each time. Starts as zeros. */
struct fault_hold {
	uint32_t history; /* bit i: the symptom was seen i steps ago */
	unsigned left_s;  /* 0: no fault */
	unsigned n_faults, quiet_s;
};
/* The wait begins again whenever the symptom was seen in several recent steps. */
void fault_hold_step(struct fault_hold *hold, bool is_seen);
/* The wait after that many faults in a row. */
unsigned fault_hold_s(unsigned n_faults);
/* Whether there is a fault, and its symptom is too recent to be over. */
bool fault_hold_is_acute(const struct fault_hold *hold);

/* The other edges that take clients, grouped by equal reports. */
struct withdrawal_peers {
	struct withdrawal_group {
		const struct view_member *edge;
		size_t n;
	} * groups; /* the caller frees it */
	size_t n_groups;
	bool is_regional;
};
/* Borrows the view, which may be NULL. False: out of memory. */
bool withdrawal_find_peers(const struct view *view, struct withdrawal_peers *ret_peers);

/* If a service has several, the last applies. */
enum self_fault {
	SELF_FAULT_NONE,
	SELF_FAULT_WAS_FULL,    /* only the hold time remains */
	SELF_FAULT_FULL,        /* may be caused by the clients, and follow them */
	SELF_FAULT_BROKEN,      /* a stuck worker, a crash loop, or another certificate fault */
	SELF_FAULT_NEVER_VALID, /* an expired certificate, which clients may be ignoring */
	SELF_FAULT_CERTIFICATE, /* no host's certificate is within its dates */
};

/* Of one service and one fault. Starts as zeros, except for `is_starting` and `is_out`. */
struct withdrawal {
	bool is_out;
	bool is_starting; /* the process began with the fault, and does not know its peers yet */
	unsigned n_steps; /* while starting, or in a row that called for a change */
	unsigned stay_s;  /* being full does not withdraw the service for this long */
};
/* `ignores_certificates` is for the other fault of an edge that also has a certificate fault. A
 * peer with only a certificate fault then serves clients better, and counts as healthy. */
void withdrawal_step(struct withdrawal *withdrawal, enum self_fault fault,
		     const struct withdrawal_peers *peers, const char *service,
		     bool ignores_certificates);
