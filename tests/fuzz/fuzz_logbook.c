/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a GTM's logbook, which holds the notes of gates and orders as other GTMs say them, too.
 * Whatever it says, there is an answer, and a logbook that can be read again.
 */
#include "tests/unit/gtm/policy/bridge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	BRIDGE bridge = bridge_new("steering: {spillover: {period: 1s}}\nstate_directory: /state",
				   "policy: latency}, {name: db.test, service: db, policy: "
				   "failover, failback: manual");

	(void)planner_load(bridge->pilot, span_of(data, size), bridge->moment);
	bridge->edges[DUBLIN].load_rps[WEB] = 2000;
	bridge_pass(bridge, 1);
	json_decref(overrides_to_json(planner_overrides(bridge->pilot), bridge->moment.now));
	bridge_restart(bridge, 1);
	MUST(bridge_region(bridge, NOWHERE) >= 0);
	return 0;
}
