/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_kubernetes: kubernetes.c's part of a registry, as a source. Where the configuration says
 * nothing, a pod's environment says where its API is, and whom to trust.
 */
#include <stdlib.h>

#include "edge/discover/kubernetes.h"

static void server_of(const struct discover_conf *conf, size_t number, struct buf *url)
{
	const char *host = getenv("KUBERNETES_SERVICE_HOST");
	const char *port = getenv("KUBERNETES_SERVICE_PORT");
	bool is_v6 = host && strchr(host, ':');

	(void)number;
	if (conf->kubernetes.server)
		buf_add_str(url, conf->kubernetes.server);
	else
		buf_printf(url, "https://%s%s%s:%s", is_v6 ? "[" : "",
			   host ? host : "kubernetes.default.svc", is_v6 ? "]" : "",
			   port ? port : "443");
}

static struct registry_tls_conf tls_of(const struct discover_conf *conf)
{
	struct registry_tls_conf tls = conf->kubernetes.tls;

	if (!conf->kubernetes.server && !tls.ca)
		tls.ca = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt";
	return tls;
}

static const struct registry_kind kubernetes_kind = {
	.state_bytes = sizeof(struct kubernetes_state),
	.init = kubernetes_init,
	.fini = kubernetes_fini,
	.resume = kubernetes_resume,
	.ask = kubernetes_ask,
	.relist = kubernetes_relist,
	.hear = kubernetes_hear,
	.hear_json = kubernetes_hear_json,
	.fill = kubernetes_fill,
	.server = server_of,
	.tls = tls_of,
	.tells_unready = true,
};

static int kubernetes_start(struct discover *discover, const struct discover_setup *setup,
			    void **ret_source)
{
	return registry_start(&kubernetes_kind, discover, setup, ret_source);
}

static bool kubernetes_is_set(const struct discover_conf *conf)
{
	return conf->kubernetes.set;
}

const struct discover_kind discover_kubernetes = {
	.name = "kubernetes",
	.overlap = DISCOVER_OVERLAP_NONE,
	.distrusts_saved = true,
	.is_set = kubernetes_is_set,
	.start = kubernetes_start,
	.stop = registry_stop,
};
