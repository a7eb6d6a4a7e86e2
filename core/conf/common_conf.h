/* SPDX-License-Identifier: Apache-2.0
 *
 * common_conf: the sections that are the same in all programs and that core itself understands:
 * `log`, `admin` and `geography`. (`node` and `cluster` are in cluster/conf/cluster_conf.h.)
 */
#pragma once

#include "core/conf/conf.h"
#include "core/log/log.h"

/* Of whoever sends lines to a syslog server. */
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
/* Warns of a file with a secret that everybody may read. NULL, or no such file: nothing is said. */
void secret_file_check(struct conf *conf, const char *const *path);

extern const struct conf_section log_section;
/* `log.file` is required with target file. */
void syslog_section_check(struct conf *conf, const struct syslog_conf *syslog);
void log_section_check(struct conf *conf, const struct log_section *log);
int log_section_open(const struct log_section *log, const char *program);

struct admin_section {
	bool set;
	struct addr listen;                          /* len 0: none */
	const char *socket, *token_file, *audit_log; /* NULL: none */
	struct prefix *allow;
	size_t n_allow;
	struct admin_tls_conf {
		bool set;
		struct addr listen;
		const char *certificate, *key, *client_ca, *client_crl;
	} tls;
};
extern const struct conf_section admin_section;
void admin_section_check(struct conf *conf, const struct admin_section *admin);

/* Where clients are: a MaxMind database (core/geo/geo_db.h). */
struct geography_conf {
	const char *database; /* NULL: nobody knows */
	const char *
		*country_path; /* where a record keeps its country's code; none: the usual places */
	size_t n_country_path;
};
extern const struct conf_section geography_section;
