/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_tls_context: a member certificate is public, so it is accepted only with the TLS key that it
 * names.
 */
#include "cluster/agent/edge_tls_context.h"

#include <stdio.h>
#include <time.h>

#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"
#include "core/tls/tls_member.h"

void edge_tls_name(const struct member_id *id, const char *region, char ret_name[EDGE_TLS_NAME_MAX])
{
	snprintf(ret_name, EDGE_TLS_NAME_MAX, "%s.%s", member_id_text(id).at, region);
}

static void *verify_edge_peer(const struct tls_member_peer *presented)
{
	char name[EDGE_TLS_NAME_MAX];
	struct verify_key *ca_key;
	struct certificate seen;

	if (verify_key_new(presented->ca_key, &ca_key) < 0)
		return NULL;
	int r = certificate_check(ca_key, presented->member_cert, time(NULL), &seen);
	verify_key_free(ca_key);
	if (r != CERTIFICATE_OK || !(seen.roles & ROLE_EDGE) ||
	    memcmp(seen.public_key, presented->key, CRYPTO_KEY_BYTES) != 0)
		return NULL;
	edge_tls_name(&seen.id, seen.region, name);
	if (presented->expected && strcmp(presented->expected, name) != 0)
		return NULL;
	struct edge_peer *peer = malloc(sizeof(*peer));
	if (!peer)
		return NULL;
	*peer = (struct edge_peer){ .id = seen.id,
				    .has_issuer = seen.has_issuer,
				    .issuer = seen.issuer,
				    .mark = seen.mark,
				    .until_s = seen.not_after_s };
	memcpy(peer->name, seen.name, sizeof(peer->name));
	memcpy(peer->region, seen.region, sizeof(peer->region));
	return peer;
}

int edge_tls_new(const struct cluster *cluster, bool is_server, struct tls_context **ret_tls)
{
	uint8_t certificate[CERTIFICATE_MAX_BYTES];
	const struct tls_member_conf conf = {
		.is_server = is_server,
		.key = cluster->agent.identity->key,
		.member_cert = span_of(certificate, cluster_certificate_copy(cluster, certificate)),
		.ca_key = cluster->ca_key,
		.verify = verify_edge_peer,
	};

	return err_pass(tls_member_new(&conf, ret_tls));
}
