/* SPDX-License-Identifier: Apache-2.0
 *
 * check_outliers: `pools[].outliers`.
 */
#include "edge/conf/check_priv.h"

void outliers_check(struct conf *conf, const struct outliers_conf *outliers)
{
	if (!outliers->set)
		return;
	if (!outliers->consecutive_5xx && !outliers->consecutive_gateway_errors &&
	    !outliers->consecutive_unanswered && !outliers->failure_rate.set &&
	    !outliers->latency.set)
		conf_fault(conf, outliers,
			   "outlier detection has no rule: expected \"consecutive_5xx\", "
			   "\"consecutive_gateway_errors\", \"consecutive_unanswered\", "
			   "\"failure_rate\" or \"latency\"");
	if (outliers->max_ejection_time_ms < outliers->ejection_time_ms)
		conf_fault(conf, &outliers->max_ejection_time_ms,
			   "expected at least \"ejection_time\"");
}
