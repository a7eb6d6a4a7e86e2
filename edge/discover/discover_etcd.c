/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_etcd: etcd.c's part of a registry, as a source.
 */
#include "edge/discover/etcd.h"

static void server_of(const struct discover_conf *conf, size_t number, struct buf *url)
{
	buf_add_str(url, conf->etcd.endpoints[number % conf->etcd.n_endpoints]);
}

static struct registry_tls_conf tls_of(const struct discover_conf *conf)
{
	return conf->etcd.tls;
}

static const struct registry_kind etcd_kind = {
	.state_bytes = sizeof(struct etcd_state),
	.init = etcd_init,
	.ask = etcd_ask,
	.relist = etcd_relist,
	.hear = etcd_hear,
	.hear_json = etcd_hear_json,
	.server = server_of,
	.tls = tls_of,
	/* Without it, a member that is cut off from the others keeps a watch open and silent. */
	.header = "Grpc-Metadata-Hasleader: true",
};

static int etcd_start(struct discover *discover, const struct discover_setup *setup,
		      void **ret_source)
{
	return registry_start(&etcd_kind, discover, setup, ret_source);
}

static bool etcd_is_set(const struct discover_conf *conf)
{
	return conf->etcd.set;
}

const struct discover_kind discover_etcd = {
	.name = "etcd",
	.overlap = DISCOVER_OVERLAP_NONE,
	.distrusts_saved = true,
	.is_set = etcd_is_set,
	.start = etcd_start,
	.stop = registry_stop,
};
