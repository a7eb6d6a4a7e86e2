/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_conf: `guards[]`: named sets of rules, to which services and routes refer.
 */
#pragma once

#include "edge/guard/access_conf.h"
#include "edge/guard/basic_auth_conf.h"
#include "edge/guard/forward_auth_conf.h"
#include "edge/guard/jwt_conf.h"
#include "edge/guard/limit_conf.h"
#include "edge/guard/signed_url_conf.h"
#include "edge/guard/waf_conf.h"

struct guard_conf {
	const char *name;
	struct access_conf *access; /* the first match decides */
	size_t n_access;
	struct limit_conf *limits; /* all apply */
	size_t n_limits;
	struct basic_conf basic;
	struct jwt_conf jwt;
	struct signed_conf signed_url;
	struct ask_conf ask;
	struct waf_conf waf;
};
