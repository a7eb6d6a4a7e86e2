/* SPDX-License-Identifier: Apache-2.0
 *
 * geofence_record: the regions in each geofence of each service, and those that a steered name
 * excludes (RECORD_GEOFENCES). Every GTM publishes it, also without geofences, once it runs the
 * cluster's revision. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/buf.h"

enum { GEOFENCES_BUF_BYTES = 32 * GOSSIP_RECORD_MAX_BYTES }; /* for a record that is being built */

struct span geofences_none(void);         /* a known record without entries */
void geofences_begin(struct buf *record); /* empties it */
void geofences_add(struct buf *record, const char *service, const char *const *regions, size_t n);
struct name_regions {
	const char *service;
	struct span host; /* in lower case, without a final dot; empty: it is not listed */
	const char *const *homes, *const *excluded; /* its regions, and the service's others */
	size_t n_homes, n_excluded;
};
void geofences_add_name(struct buf *record, const struct name_regions *name);
/* A record that exceeds GOSSIP_RECORD_MAX_BYTES becomes one that is not known. */
void geofences_end(struct buf *record);
void geofences_set_unknown(struct buf *record);

/* False for an empty or invalid record, and for one that may lack a geofence. */
bool geofences_are_known(struct span record);
/* True for one region, or if each of the service's geofences is known to have both or neither. */
bool geofences_allow(struct span record, const char *service, const char *region,
		     const char *other);

/* True if each of the service's geofences that has `from` is known to have `to`. */
bool geofences_keep(struct span record, const char *service, const char *from, const char *to);

/* True if the steered name of a request's host is known not to exclude `to`. A host that is not
 * listed may be an alias of any name that has `from`, so all of these must allow it. */
bool geofences_allow_host(struct span record, const char *service, struct span host,
			  const char *from, const char *to);

/* Builds an edge's record: the union of those of the live GTMs, or of a local member's reporters.
 * While all GTMs are down or starting, it is the union of `last` and of the live edges' records.
 * `record` is left empty if the view is too incomplete to tell, or if no edge has seen a GTM. */
void geofences_from_view(const struct view *view, struct span last, struct buf *record);
