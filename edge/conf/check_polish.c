/* SPDX-License-Identifier: Apache-2.0
 *
 * check_polish: policies that browsers would not follow, or that open more than is meant.
 */
#include "edge/conf/check_priv.h"
#include "edge/conf/spelling.h"
#include "edge/http/header_validation.h"

static void tokens_check(struct conf *conf, const char *const *words, size_t n, const char *what)
{
	for (size_t i = 0; i < n; i++) {
		if (words[i] && !http_token_is_valid(span_str(words[i])))
			conf_fault(conf, &words[i], "\"%s\" is not a valid %s", words[i], what);
	}
}

static void cors_check(struct conf *conf, const struct cors_conf *cors)
{
	for (size_t i = 0; i < cors->n_origins; i++) {
		const char *const *origin = &cors->origins[i];
		if (!*origin)
			continue;
		if (!cors_origin_is_valid(span_str(*origin)))
			conf_fault(conf, origin,
				   "\"%s\" is not a valid CORS origin: expected "
				   "\"https://app.example.com\", "
				   "\"https://*.example.com\", \"http://localhost:*\" or \"*\"",
				   *origin);
		else if (cors->credentials && strcmp(*origin, "*") == 0)
			conf_fault(conf, origin,
				   "\"*\" with \"credentials\" would let any site read the private "
				   "data of its visitors: list the origins");
	}
	if (cors->set && cors->n_origins == 0)
		conf_fault(conf, &cors->origins, "expected at least one origin");
	spelling_fix_methods(cors->methods, cors->n_methods);
	tokens_check(conf, cors->methods, cors->n_methods, "method");
	tokens_check(conf, cors->headers, cors->n_headers, "header name");
	tokens_check(conf, cors->expose, cors->n_expose, "header name");
}

void polish_check(struct conf *conf, const struct polish_conf *polish)
{
	const struct cookies_conf *cookies = &polish->cookies;

	cors_check(conf, &polish->cors);
	tokens_check(conf, cookies->except, cookies->n_except, "cookie name");
	if (cookies->same_site == COOKIES_CROSS_SITE && !cookies->secure)
		conf_fault(conf, &cookies->same_site,
			   "browsers reject SameSite=None without Secure: add \"secure: true\"");
}
