/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_engine_none: the stub for a build without libmodsecurity's headers.
 */
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/must.h"
#include "edge/guard/waf_engine.h"

int waf_engine_new(const struct waf_conf *conf, struct waf_engine **ret_engine,
		   struct guard_warnings *warnings, const void **ret_place, char *reterr)
{
	(void)ret_engine;
	(void)warnings;
	*ret_place = conf;
	snprintf(reterr, 160, "this meridian-edge was built without a WAF (libmodsecurity-dev)");
	return err_new(-ENOTSUP);
}

void waf_engine_free(struct waf_engine *engine)
{
	MUST(!engine);
}

const struct redact *waf_engine_redact(const struct waf_engine *engine)
{
	(void)engine;
	UNREACHABLE();
}

int waf_engine_inspect(struct waf_engine *engine, const struct waf_input *input,
		       struct waf_result *ret_result)
{
	(void)engine;
	(void)input;
	(void)ret_result;
	UNREACHABLE();
}

void waf_result_fini(struct waf_result *result)
{
	(void)result;
}
