/* SPDX-License-Identifier: Apache-2.0
 *
 * bad_content: the purges of `drain --bad-content`. The edge purges its cache when such a drain
 * begins and when it ends, also if it was down at the time. Control thread only.
 */
#pragma once

struct edge_control;

/* Call after the drains or the rescue routes have changed, and periodically to retry. */
void bad_content_update(struct edge_control *control);
