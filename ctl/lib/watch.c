/* SPDX-License-Identifier: Apache-2.0
 *
 * watch: the terminal is left in its modes, so there is nothing to put right when a signal ends us.
 */
#include "ctl/lib/watch.h"

#include <poll.h>

#include "core/conf/conf.h"

enum { USUAL_MS = 1000, LEAST_MS = 100, MOST_MS = 3600 * 1000 };

int watch_run(struct ctl *ctl, const struct watch *watch)
{
	bool is_terminal = ctl->out_file && isatty(fileno(ctl->out_file));
	int64_t every_ms = USUAL_MS;
	uint64_t n = UINT64_MAX;

	if (watch->every && (!conf_parse_duration_ms(span_str(watch->every), &every_ms) ||
			     every_ms < LEAST_MS || every_ms > MOST_MS))
		return command_fail(
			ctl, COMMAND_USAGE,
			"--every: expected a duration with a unit, such as 5s, from 100ms to 1h");
	if (watch->count && (!span_to_u64(span_str(watch->count), UINT32_MAX, &n) || n == 0))
		return command_fail(ctl, COMMAND_USAGE,
				    "--count: expected an integer of 1 or more");
	for (uint64_t i = 1;; i++) {
		if (watch->redraws && !ctl->as_json && n > 1)
			buf_add_str(&ctl->out, is_terminal ? "\033[H\033[J" : i > 1 ? "\n" : "");
		int status = watch->round(ctl, watch->arg);
		if (i == n || (i == 1 && status != COMMAND_OK))
			return status;
		if (!command_flush(ctl))
			return COMMAND_FAILED;
		(void)poll(NULL, 0, (int)every_ms);
	}
}
