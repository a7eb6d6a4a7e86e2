/* SPDX-License-Identifier: Apache-2.0
 *
 * common_conf: the configuration sections `log`, `admin` and `geography`, which all programs
 * share. `node` and `cluster` are in cluster/conf/node_cluster_conf.h.
 */
#pragma once

#include "core/conf/conf.h"
#include "core/conf/path_warnings.h"
#include "core/log/log.h"

extern const struct conf_section syslog_section; /* struct syslog_conf */

struct log_section {
	int level, format, target; /* enum log_… */
	const char *file;
	struct syslog_section_conf {
		bool set;
		struct syslog_conf conf;
	} syslog;
	bool truncate_addresses;
};
extern const struct conf_section log_section;
void log_section_check(struct conf *conf, const struct log_section *log);
int log_section_open(const struct log_section *log, const char *program);

struct admin_section {
	bool set;
	struct addr listen, cluster_listen;          /* len 0: none */
	const char *socket, *token_file, *audit_log; /* NULL: none */
	struct prefix *allow;
	size_t n_allow;
	struct admin_tls_conf {
		bool set;
		struct addr listen;
		const char *certificate, *key, *client_ca, *client_crl;
	} tls;
};
extern const struct conf_section admin_section; /* core/admin/admin_conf.c */
void admin_section_check(struct conf *conf, const struct admin_section *admin);
void admin_cluster_check(struct conf *conf, const struct admin_section *admin, bool has_cluster);

/* The GeoIP database, in MaxMind format (core/geo/mmdb_parse.h). */
struct geography_conf {
	const char *database;      /* NULL: locations are unknown */
	const char **country_path; /* to the country code in a record; empty: the defaults */
	size_t n_country_path;
};
extern const struct conf_section geography_section;
