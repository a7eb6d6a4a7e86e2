/* SPDX-License-Identifier: Apache-2.0
 *
 * check_discover: one source, no more and no less; and warnings for settings that cannot take
 * effect.
 */
#include <unistd.h>

#include "core/base/error.h"
#include "edge/conf/check_priv.h"
#include "edge/discover/discover.h"

static void url_check(struct conf *conf, const char *const *url)
{
	struct span text = span_str(*url);
	struct span scheme = span_starts(text, SPAN_LIT("https://")) ? SPAN_LIT("https://")
								     : SPAN_LIT("http://");

	if (*url && (!span_starts(text, scheme) || text.len == scheme.len ||
		     span_find(span_from(text, scheme.len), '/') + scheme.len < text.len))
		conf_fault(conf, url,
			   "expected \"https://host:port\", without a path, found \"%s\"", *url);
}

/* Only a warning: the file is read for each connection, so it may appear later. */
static void readable_check(struct conf *conf, const char *const *path)
{
	if (*path && access(*path, R_OK) < 0)
		conf_warn(conf, path, "%s: %s: discovery fails until the file can be read", *path,
			  err_text(-errno));
}

static bool is_plain_http(const char *url)
{
	return span_starts(span_str(url), SPAN_LIT("http://"));
}

static void registry_tls_check(struct conf *conf, const struct registry_tls_conf *tls,
			       const char *const *urls, size_t n_urls)
{
	for (size_t i = 0; (tls->ca || tls->certificate || tls->key) && i < n_urls; i++) {
		if (is_plain_http(urls[i]))
			conf_warn(conf, &urls[i],
				  "\"tls\" has no effect on an http:// URL, and the connection is "
				  "not "
				  "encrypted: use https://, or remove \"tls\"");
	}
	if (tls->key && !tls->certificate)
		conf_warn(conf, &tls->key,
			  "\"key\" has no effect without \"certificate\": add the client "
			  "certificate, or remove \"key\"");
	readable_check(conf, &tls->ca);
	readable_check(conf, &tls->certificate);
	readable_check(conf, &tls->key);
}

static void etcd_check(struct conf *conf, const struct etcd_conf *etcd)
{
	for (size_t i = 0; i < etcd->n_endpoints; i++)
		url_check(conf, &etcd->endpoints[i]);
	if (etcd->n_endpoints == 0)
		conf_fault(conf, &etcd->endpoints, "expected at least one endpoint");
	if (etcd->prefix && (!etcd->prefix[0] || strlen(etcd->prefix) > 1000 ||
			     (uint8_t)etcd->prefix[strlen(etcd->prefix) - 1] == 0xff))
		conf_fault(conf, &etcd->prefix,
			   "expected a key prefix, such as \"/services/app/\"");
	if (!etcd->user != !etcd->password)
		conf_fault(conf, etcd->user ? &etcd->user : &etcd->password,
			   "expected \"user\" and \"password\" together");
	registry_tls_check(conf, &etcd->tls, etcd->endpoints, etcd->n_endpoints);
}

/* They become parts of an URL. */
static void label_check(struct conf *conf, const char *const *name)
{
	size_t len = *name ? strlen(*name) : 1;

	if (*name &&
	    (!len || len > 253 || strspn(*name, "abcdefghijklmnopqrstuvwxyz0123456789-.") != len))
		conf_fault(conf, name, "\"%.100s\" is not a valid Kubernetes name", *name);
}

/* A number from 1 to 65535, or a DNS label. */
static bool is_port(const char *port)
{
	size_t len = strlen(port);
	uint64_t number;

	if (strspn(port, "0123456789") == len)
		return port[0] != '0' && span_to_u64(span_str(port), UINT16_MAX, &number);
	return len <= 63 && strspn(port, "abcdefghijklmnopqrstuvwxyz0123456789-") == len;
}

static void kubernetes_check(struct conf *conf, const struct kubernetes_conf *kubernetes)
{
	label_check(conf, &kubernetes->service);
	label_check(conf, &kubernetes->name_space);
	url_check(conf, &kubernetes->server);
	if (kubernetes->service && strchr(kubernetes->service, '.'))
		conf_warn(
			conf, &kubernetes->service,
			"\"%.100s\" matches no Service, because their names have no dots: give the "
			"name alone, and the namespace in \"namespace\"",
			kubernetes->service);
	if (kubernetes->name_space && strchr(kubernetes->name_space, '.'))
		conf_warn(conf, &kubernetes->name_space,
			  "\"%.100s\" matches no namespace, because their names have no dots: give "
			  "the name alone",
			  kubernetes->name_space);
	if (kubernetes->port && !is_port(kubernetes->port))
		conf_warn(
			conf, &kubernetes->port,
			"\"%.100s\" matches no port: use a lower-case name such as \"http\", or a "
			"number from 1 to 65535",
			kubernetes->port);
	readable_check(conf, &kubernetes->token_file);
	registry_tls_check(conf, &kubernetes->tls, &kubernetes->server, 1);
}

static void srv_check(struct conf *conf, const char *const *name)
{
	const char *text = *name;

	if (!text[0] || text[0] == '.' || strstr(text, "..") || strpbrk(text, ":/@*, \t"))
		conf_warn(conf, name,
			  "\"%.100s\" is not a DNS name, so no server is found: use a name such as "
			  "\"_http._tcp.app.example\"; name servers go in \"resolver.servers\"",
			  text);
}

static void list_file_check(struct conf *conf, const char *const *path)
{
	char error[DISCOVER_FILE_ERROR_BYTES];

	discover_file_check(*path, error);
	if (error[0])
		conf_warn(conf, path, "%s: the pool starts without this file's origins", error);
}

void discover_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct discover_conf *discover = &pool->discover;
	unsigned n_sources = (discover->file != NULL) + (discover->srv != NULL) +
			     discover->etcd.set + discover->kubernetes.set;

	if (discover->file)
		list_file_check(conf, &discover->file);
	if (discover->srv)
		srv_check(conf, &discover->srv);
	if (pool->n_origins == 0 && !discover->set)
		conf_fault(conf, &pool->origins, "expected at least one origin, or \"discover\"");
	if (discover->set && n_sources != 1)
		conf_fault(conf, discover,
			   "expected one source: \"file\", \"srv\", \"etcd\" or \"kubernetes\"");
	if (discover->etcd.set)
		etcd_check(conf, &discover->etcd);
	if (discover->kubernetes.set)
		kubernetes_check(conf, &discover->kubernetes);
}
