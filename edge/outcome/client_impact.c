/* SPDX-License-Identifier: Apache-2.0
 *
 * client_impact: the shares are moving averages over requests, so they work at any request rate.
 */
#include "edge/outcome/client_impact.h"

enum {
	LATE_MEMORY = 16, /* in requests */
	BROKEN_MEMORY = 128,
	OTHERS_MEMORY = 128,
	LISTED_S = 30,
	CONFINED_S = 60, /* longer than an error rate stays critical after the last failure */
};
#define MIN_LATE_SHARE   0.25F
#define MIN_BROKEN_SHARE 0.05F
#define MAX_OTHERS_SHARE 0.025F /* half of the error rate that is listed */

void client_impact_add(struct client_impact *impact, const struct error_sample *request,
		       bool is_abandoned, uint32_t second)
{
	bool is_late = request->is_slow || is_abandoned;

	impact->late_share += ((float)is_late - impact->late_share) / LATE_MEMORY;
	if (is_late)
		impact->late_until = second + LISTED_S;
	impact->broken_share += ((float)request->is_broken - impact->broken_share) / BROKEN_MEMORY;
	if (request->is_broken)
		impact->broken_until = second + LISTED_S;
	if (request->is_suspect && request->failed)
		impact->suspects_fail_until = second + CONFINED_S;
	if (request->is_suspect)
		return;
	impact->others_share += ((float)request->failed - impact->others_share) / OTHERS_MEMORY;
	impact->others_served_until = request->failed ? 0 : second + CONFINED_S;
}

struct client_impact_verdict client_impact_judge(const struct client_impact *impact,
						 const struct suspects *suspects, uint32_t second)
{
	return (struct client_impact_verdict){
		.is_slow = second < impact->late_until && impact->late_share > MIN_LATE_SHARE,
		.is_broken =
			second < impact->broken_until && impact->broken_share > MIN_BROKEN_SHARE,
		.is_confined = second < impact->suspects_fail_until &&
			       second < impact->others_served_until &&
			       impact->others_share < MAX_OTHERS_SHARE &&
			       suspects_are_few(suspects, second),
	};
}
