/* SPDX-License-Identifier: Apache-2.0
 *
 * check: starts a health check of the configured type.
 */
#include "edge/health/check.h"

#include "core/base/error.h"

int check_start(const struct check_target *target, check_fn fn, void *arg,
		struct health_check **ret_check)
{
	if (target->conf->http.set)
		return err_pass(check_http_start(target, fn, arg, ret_check));
	if (target->conf->grpc.set)
		return err_pass(check_grpc_start(target, fn, arg, ret_check));
	return err_pass(check_conn_start(target, fn, arg, ret_check));
}

void check_cancel(struct health_check *check)
{
	if (check)
		check->ops->cancel(check);
}
