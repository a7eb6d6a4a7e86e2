/* SPDX-License-Identifier: Apache-2.0
 *
 * service_limits: how many services one edge can report to its cluster. The configuration check
 * and the gossip encoder (cluster/codec/service_codec.h) both apply these limits.
 */
#pragma once

#include <stdbool.h>
#include <string.h>

enum {
	SERVICE_REPORT_MAX_SERVICES = 10000,
	SERVICE_REPORT_MAX_BYTES = 480 * 1024, /* the sum of service_report_bytes() */
	SERVICE_REPORT_ROW_BYTES = 24,         /* the longest encoded row, without its name */
	SERVICE_REPORT_MAX_NAME_BYTES = 128,
};

static inline size_t service_report_bytes(const char *name)
{
	return SERVICE_REPORT_ROW_BYTES + strlen(name);
}

/* Members accept only printable ASCII names. */
static inline bool service_report_name_is_valid(const char *name)
{
	size_t len = 0;

	while (name[len] >= ' ' && name[len] <= '~')
		len++;
	return name[len] == '\0' && len > 0 && len <= SERVICE_REPORT_MAX_NAME_BYTES;
}
