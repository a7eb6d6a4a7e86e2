/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_yaml: the optional file rollout.yaml. meridianctl reads all of it, and members use only
 * its checks. Threads: as conf.h.
 */
#pragma once

#include "cluster/model/view.h"
#include "cluster/rollout/bundle_pack_check.h"
#include "daemon/rollout/check_list.h"

#define ROLLOUT_YAML        "rollout.yaml"
#define POINTER_DEFAULT_KEY "/meridian/revision"
enum { POINTER_KEY_MAX_BYTES = 512, POINTER_MAX_ENDPOINTS = 16 };

struct pointer_conf {
	bool set;
	const char **endpoints;
	size_t n_endpoints;
	const char *key, *ca, *certificate, *client_key;
	const char *user, *password, *password_file;
	char password_variable[128]; /* that `password` names; set by rollout_settings_check() */
};

struct rollout_settings {
	int64_t wait_ms, timeout_ms;
	double tolerance; /* percentage points */
	const char *canary;
	struct check_list requests, queries;
	struct pointer_conf etcd;
};
extern const struct conf_section rollout_settings_section;
void rollout_settings_check(struct conf *conf, struct rollout_settings *settings);
bool pointer_endpoint_ok(const char *url);

/* Reads and checks the file of a stored bundle, or the defaults if it has none. As with
 * conf_read_file(), see conf_n_errors(). Errors: -ENOMEM, those of the disk. */
int rollout_yaml_read_stored(const char *state_dir, const struct bundle_id *bundle,
			     struct conf **ret_conf);

static inline const struct check_list *rollout_yaml_checks(const struct conf *conf,
							   enum member_role role)
{
	const struct rollout_settings *settings = conf_root(conf);

	return role == ROLE_GTM ? &settings->queries : &settings->requests;
}
