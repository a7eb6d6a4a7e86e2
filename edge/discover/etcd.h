/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd: service discovery through the JSON gateway of etcd v3. Each key under a prefix holds a
 * server: "10.0.0.11:8080", or an object with the keys of pools[].origins[]. These functions do no
 * I/O; registry_watch.h has their contracts.
 */
#pragma once

#include "edge/discover/registry_watch.h"

enum etcd_phase { ETCD_LOG_IN, ETCD_LIST, ETCD_WATCH };
enum { ETCD_TOKEN_BYTES = 4096 };

struct etcd_state {
	const struct etcd_conf *conf;
	struct registry_entries *entries;
	enum etcd_phase phase;
	uint64_t revision; /* of the last list or event */
	char token[ETCD_TOKEN_BYTES];
};

void etcd_init(void *state, const struct discover_conf *conf, struct registry_entries *entries);
void etcd_build_request(void *state, struct registry_request *request);
enum registry_outcome etcd_parse(void *state, long status, struct span text, char *reterr);
enum registry_outcome etcd_parse_json(void *state, const json_t *response, char *reterr);
void etcd_relist(void *state);
