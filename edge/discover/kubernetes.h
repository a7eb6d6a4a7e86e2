/* SPDX-License-Identifier: Apache-2.0
 *
 * kubernetes: service discovery from the EndpointSlices of a Service (discovery.k8s.io/v1).
 * registry_watch.h has the contracts. The token file is read for each request, because the kubelet
 * rotates it; the functions do no network I/O.
 */
#pragma once

#include "edge/discover/registry_watch.h"

enum { KUBERNETES_VERSION_BYTES = 64, KUBERNETES_NAME_BYTES = 254 };

struct kubernetes_state {
	const struct kubernetes_conf *conf;
	struct registry_entries *entries;
	bool watches;                           /* false: the next request is a list */
	char version[KUBERNETES_VERSION_BYTES]; /* of the last list or event */
	char name_space[KUBERNETES_NAME_BYTES];
	json_t *slices;     /* owned; an object, by name */
	bool has_had_ipv4;  /* an IPv4 slice has had endpoints since the last list */
	unsigned port_used; /* without `port`: the one in use; 0: none yet */
	bool lacks_token;   /* the last request was sent without one */
};

void kubernetes_init(void *state, const struct discover_conf *conf,
		     struct registry_entries *entries);
void kubernetes_fini(void *state);
void kubernetes_resume(void *state, const struct origin_conf *server);
void kubernetes_build_request(void *state, struct registry_request *request);
enum registry_outcome kubernetes_parse(void *state, long status, struct span text, char *reterr);
enum registry_outcome kubernetes_parse_json(void *state, const json_t *response, char *reterr);
int kubernetes_fill(void *state, char *ret_error);
void kubernetes_relist(void *state);
