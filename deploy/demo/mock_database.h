/* SPDX-License-Identifier: Apache-2.0
 *
 * mock_database: a counter with one writable region and lagging replicas, for the demo origin.
 * All origins on the host share one file. Calls block on that file's lock.
 *
 *  GET /counter     the value; a replica's is 1 s old
 *  POST /counter    adds 1; a replica refuses
 *  GET /primary     200 in the primary's region, otherwise 503
 *  POST /promote    makes this origin's region the primary, after 2 s without one
 */
#pragma once

#include "edge/http/message.h"

enum { MOCK_DATABASE_MAX_REGION_BYTES = 63 };

struct mock_database {
	const char *file;          /* created on first use */
	const char *first_primary; /* the primary's region until the first promotion */
};

struct mock_database_result {
	uint16_t status;
	bool refused_read_only;
	const char *role; /* static: "primary" or "replica" */
	uint64_t counter;
};

enum mock_database_outcome {
	MOCK_DATABASE_ANSWERED = 0,
	MOCK_DATABASE_OTHER_PATH = 1,
};

/* Runs a request at an origin in `region`. Returns an outcome, or the file's negative errno. */
int mock_database_request(const struct mock_database *db, const char *region,
			  enum http_method method, struct span path,
			  struct mock_database_result *ret_result);
