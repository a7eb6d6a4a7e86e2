/* SPDX-License-Identifier: Apache-2.0
 *
 * warnings: logs each steering warning once, when two checks in a row have found it. A
 * mismatch that lasts only while members join is not logged.
 */
#include "gtm/control/control_priv.h"

#include "gtm/steer/warnings.h"

enum { CHECK_MS = 2000 };

void control_log_warnings(struct control *control)
{
	mono_t now = loop_now(control->loop);
	const json_t *item;
	size_t i;

	if (mono_before(now, control->warnings_at))
		return;
	control->warnings_at = mono_add_ms(now, CHECK_MS);
	CLEANUP(json_drop)
	json_t *messages = steer_warnings(&control->plan->steering.conf, control->daemon.view);
	json_t *found = json_object();

	json_array_foreach(messages, i, item)
	{
		const char *message = json_string_value(item);
		const json_t *is_logged = json_object_get(control->warnings, message);

		if (json_is_false(is_logged))
			LOG_WARN("steer.misconfigured", kv_str("msg", message));
		json_object_set_new(found, message, json_boolean(is_logged != NULL));
	}
	json_decref(control->warnings);
	control->warnings = found;
}
