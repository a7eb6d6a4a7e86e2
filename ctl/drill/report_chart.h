/* SPDX-License-Identifier: Apache-2.0
 *
 * report_chart: a report's series and stamps as SVG, all on one axis of time. Colours are classes
 * of page.css. Pure.
 */
#pragma once

#include "ctl/drill/json_read.h"

/* printf for markup. It knows %s alone, and escapes what it puts there. */
__attribute__((format(printf, 2, 3))) void markup(struct buf *out, const char *fmt, ...);

enum chart_form {
	CHART_BARS, /* stacked */
	CHART_LINES,
	CHART_STRIP, /* low bars, without axes or legend */
};
/* `list`: some of the report's series. `title` is for those who do not see it. */
void chart_series(struct buf *out, const json_t *report, const json_t *list, enum chart_form form,
		  const char *title);
void chart_timeline(struct buf *out, const json_t *report);
