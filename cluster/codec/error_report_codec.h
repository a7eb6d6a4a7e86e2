/* SPDX-License-Identifier: Apache-2.0
 *
 * error_report_codec: an error report as part of the load fact. One thread at a time.
 */
#pragma once

#include "cluster/model/error_report.h"
#include "proto/cluster.pb-c.h"

struct errors_wire {
	Meridian__ErrorReport message;
	Meridian__ErrorCounts rows[ERROR_MAX_SERVICES], *pointers[ERROR_MAX_SERVICES];
};

/* The message lies in `storage`. NULL: the report is not present. */
Meridian__ErrorReport *errors_wire_write(const struct error_report *report,
					 struct errors_wire *storage);
/* Into a zeroed report. `message` may be NULL. False: it is invalid. */
bool errors_wire_read(const Meridian__ErrorReport *message, struct error_report *report);
