/* SPDX-License-Identifier: Apache-2.0
 *
 * check_acme: what no authority would issue is said before one is asked. Adds what follows from the
 * section: ids, and the files, also to the listeners that serve them.
 */
#include <stdio.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "edge/acme/eab_key.h"
#include "edge/acme/objects.h"
#include "edge/conf/check_priv.h"

enum { MAX_NAME_BYTES = 100, DEFAULT_SETTLE_MS = 10000 };

static const char *path_of(struct conf *conf, const struct edge_conf *edge, const char *name,
			   const char *ending)
{
	size_t size = strlen(edge->state_folder) + sizeof("/acme/") + strlen(name) + strlen(ending);
	char *path = conf_alloc(conf, size);

	if (path)
		snprintf(path, size, "%s/acme/%s%s", edge->state_folder, name, ending);
	else
		conf_fault(conf, &edge->state_folder, "out of memory");
	return path;
}

static void host_warn(struct conf *conf, const struct acme_certificate_conf *wanted,
		      const char *const *host)
{
	const char *parent = **host == '*' ? NULL : strchr(*host, '.');
	struct addr ip;

	if (addr_parse_ip(span_str(*host), &ip))
		conf_warn(conf, host,
			  "%s is an IP address, but it is ordered as a DNS name, which CAs refuse: "
			  "remove it",
			  *host);
	for (size_t i = 0; parent && i < wanted->n_hosts && wanted->hosts[i]; i++) {
		if (wanted->hosts[i][0] == '*' && strcmp(wanted->hosts[i] + 1, parent) == 0)
			conf_warn(conf, host,
				  "\"%s\" is redundant with the wildcard \"%s\", and Let's Encrypt "
				  "refuses an order with both: remove this name",
				  *host, wanted->hosts[i]);
	}
}

/* A hash of them, whatever their order. */
static uint64_t hosts_check(struct conf *conf, const struct acme_certificate_conf *wanted)
{
	struct name *seen = NULL;
	uint64_t hash = 0;

	if (wanted->n_hosts == 0 || wanted->n_hosts > ACME_MAX_HOSTS)
		conf_fault(conf, &wanted->hosts, "expected 1 to %d hosts", ACME_MAX_HOSTS);
	for (size_t i = 0; i < wanted->n_hosts && wanted->hosts[i]; i++) {
		const char *const *host = &wanted->hosts[i], *base = acme_host_base(*host);
		name_check(conf, &seen, host, "host");
		if (!acme_is_host(base))
			conf_fault(conf, host,
				   "\"%s\" is not a valid host name: expected a lower-case DNS "
				   "name, optionally starting with \"*.\"",
				   *host);
		else if (base != *host && wanted->challenge != ACME_DNS_01)
			conf_fault(conf, host, "a wildcard needs \"challenge: dns-01\"");
		host_warn(conf, wanted, host);
		hash += hash_fixed(span_str(*host), 0);
	}
	names_free(&seen);
	return hash;
}

/* False: none names it. */
static bool listeners_give(const struct edge_conf *edge, const struct acme_certificate_conf *wanted)
{
	bool is_served = false;

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_tls_conf *tls = &edge->listeners[i].tls;
		for (size_t k = 0; k < tls->n_certificates; k++) {
			if (!tls->certificates[k].acme ||
			    strcmp(tls->certificates[k].acme, wanted->name) != 0)
				continue;
			tls->certificates[k].certificate = wanted->file;
			is_served = true;
		}
	}
	return is_served;
}

static bool has_plain_http(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];
		if (!listener->tls.set && !listener->tcp.set && !listener->rescue)
			return true;
	}
	return false;
}

static void profile_check(struct conf *conf, const char *const *profile)
{
	if (*profile && !**profile)
		conf_fault(conf, profile,
			   "the profile is empty: name one that the CA offers, or remove the key");
}

static void wanted_check(struct conf *conf, const struct edge_conf *edge,
			 struct acme_certificate_conf *wanted)
{
	wanted->id = hash_fixed(span_str(edge->acme.directory), hosts_check(conf, wanted));
	profile_check(conf, &wanted->profile);
	if (!wanted->profile)
		wanted->profile = edge->acme.profile;
	if (wanted->profile)
		wanted->id = hash_fixed(span_str(wanted->profile), wanted->id);
	wanted->file = path_of(conf, edge, wanted->name, ".pem");
	wanted->state_file = path_of(conf, edge, wanted->name, ".json");
	if (!acme_is_host(wanted->name) || strlen(wanted->name) > MAX_NAME_BYTES)
		conf_fault(conf, &wanted->name,
			   "expected a short name of lower-case letters, digits, \"-\" and \".\"");
	if (!listeners_give(edge, wanted))
		conf_fault(conf, &wanted->name,
			   "no listener serves this certificate: add {acme: %s} to a listener's "
			   "tls.certificates",
			   wanted->name);
	if (wanted->challenge == ACME_DNS_01 && !edge->cluster.set)
		conf_fault(conf, &wanted->challenge,
			   "dns-01 is answered by GTMs, and this edge has no \"cluster\"");
	if (wanted->challenge == ACME_HTTP_01 && !has_plain_http(edge))
		conf_warn(conf, &wanted->challenge,
			  "the CA validates http-01 on port 80, but this edge has no HTTP listener "
			  "without `tls`: add one, or use `challenge: dns-01`");
	if (!acme_region_is_among(edge->node.region, wanted->regions, wanted->n_regions))
		conf_fault(conf, &wanted->regions,
			   "`regions` does not include this edge's region: add it, or remove the "
			   "certificate from this edge");
	for (const struct acme_certificate_conf *other = edge->acme.certificates; other < wanted;
	     other++) {
		if (other->id == wanted->id)
			conf_fault(conf, &wanted->hosts, "\"%s\" has the same hosts", other->name);
	}
}

static void readable_check(struct conf *conf, const char *const *file)
{
	if (*file && access(*file, R_OK) < 0)
		conf_fault(conf, file, "cannot read %s: %s", *file, err_text(-errno));
}

static void authority_check(struct conf *conf, const struct acme_conf *acme)
{
	if (acme->directory && !acme_is_url(acme->directory))
		conf_fault(conf, &acme->directory, "expected a URL that begins with https://");
	if (!acme->agree_to_terms)
		conf_fault(conf, &acme->agree_to_terms,
			   "read the CA's terms of service, then set \"agree_to_terms: true\"");
	if (acme->contact && (!strchr(acme->contact, '@') || strpbrk(acme->contact, ":, ")))
		conf_fault(conf, &acme->contact,
			   "expected one email address, such as ops@example.com");
	readable_check(conf, &acme->directory_ca);
	readable_check(conf, &acme->roots);
}

static void external_account_check(struct conf *conf,
				   const struct acme_external_account_conf *account)
{
	CLEANUP(eab_key_wipe) struct eab_key key;
	const char *cause =
		account->hmac_key_file ? eab_key_read(account->hmac_key_file, &key) : NULL;

	if (account->key_id && !account->key_id[0])
		conf_fault(conf, &account->key_id,
			   "the key ID is empty: set the one that the CA issued");
	if (cause)
		conf_fault(conf, &account->hmac_key_file, "cannot use the HMAC key in %s: %s",
			   account->hmac_key_file, cause);
	secret_file_check(conf, &account->hmac_key_file);
}

static void durations_check(struct conf *conf, const struct edge_conf *edge)
{
	const struct acme_conf *acme = &edge->acme;

	if (acme->retry_ms % MS_PER_S)
		conf_warn(conf, &acme->retry_ms,
			  "`retry` is rounded up to %llds: use whole seconds",
			  (long long)(acme->retry_ms / MS_PER_S) + 1);
	if (!edge->cluster.set && acme->settle_ms != DEFAULT_SETTLE_MS)
		conf_warn(conf, &acme->settle_ms,
			  "`propagation_delay` has no effect on an edge without `cluster`: remove "
			  "it");
}

void acme_check(struct conf *conf, const struct edge_conf *edge)
{
	const struct acme_conf *acme = &edge->acme;
	struct name *seen = NULL;

	if (!acme->set)
		return;
	authority_check(conf, acme);
	external_account_check(conf, &acme->external_account);
	profile_check(conf, &acme->profile);
	durations_check(conf, edge);
	if (!edge->state_folder) {
		conf_fault(conf, &acme->certificates,
			   "ACME certificates are stored on disk: set \"state_directory\"");
		return;
	}
	if (acme->n_certificates > ACME_MAX_CERTIFICATES) {
		conf_fault(conf, &acme->certificates, "expected at most %d certificates",
			   ACME_MAX_CERTIFICATES);
		return;
	}
	const char *folder = path_of(conf, edge, "", ""),
		   *account = path_of(conf, edge, "account", ".key");
	for (size_t i = 0; i < acme->n_certificates; i++) {
		struct acme_certificate_conf *wanted = &acme->certificates[i];
		wanted->folder = folder;
		wanted->account_file = account;
		name_check(conf, &seen, &wanted->name, "certificate");
		if (wanted->name)
			wanted_check(conf, edge, wanted);
	}
	names_free(&seen);
}

void acme_name_check(struct conf *conf, const struct edge_conf *edge, const char *const *name)
{
	for (size_t i = 0; i < edge->acme.n_certificates; i++) {
		if (span_eq(span_str(edge->acme.certificates[i].name), span_str(*name)))
			return;
	}
	conf_fault(conf, name, "there is no \"%s\" in acme.certificates", *name);
}
