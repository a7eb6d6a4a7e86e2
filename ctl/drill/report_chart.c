/* SPDX-License-Identifier: Apache-2.0
 *
 * report_chart: a report may come from a file, so no loop here ends by one of its numbers.
 */
#include "ctl/drill/report_chart.h"

#include <math.h>

enum {
	WIDTH = 960,
	LEFT = 44,
	RIGHT = 948,
	MARGIN = 24, /* for the phase labels and the time axis */
	PLOT_HEIGHT = 150,
	STRIP_HEIGHT = 26,
	ROW_HEIGHT = 23,
	MAX_TICKS = 12,
	N_COLOURS = 8,
};

static void add_escaped(struct buf *out, const char *text)
{
	for (; *text; text++) {
		if (strchr("<>&\"'", *text))
			buf_printf(out, "&#%d;", *text);
		else
			buf_add_byte(out, (uint8_t)*text);
	}
}

void markup(struct buf *out, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	for (const char *at; (at = strchr(fmt, '%')); fmt = at + 2) {
		MUST(at[1] == 's');
		buf_add(out, span_of(fmt, (size_t)(at - fmt)));
		add_escaped(out, va_arg(args, const char *));
	}
	va_end(args);
	buf_add_str(out, fmt);
}

struct frame {
	struct buf *out;
	double from_ms, until_ms, step_ms;
	double restored_ms; /* 0: there was no fault */
	double top, bottom; /* of the plot */
	double max;         /* the value at its top */
};

static double x_of(const struct frame *frame, double at_ms)
{
	return LEFT +
	       (RIGHT - LEFT) * (at_ms - frame->from_ms) / (frame->until_ms - frame->from_ms);
}

static double x_of_step(const struct frame *frame, double step)
{
	return x_of(frame, frame->from_ms + step * frame->step_ms);
}

static double y_of(const struct frame *frame, double value)
{
	return frame->bottom - (frame->bottom - frame->top) * value / frame->max;
}

/* Rounds up to the next of 1, 2, 5, 10, 20, … */
static double round_up(double value)
{
	const double power = pow(10, floor(log10(MAX(value, 1)))), digit = value / power;

	return power * (digit <= 1 ? 1 : digit <= 2 ? 2 : digit <= 5 ? 5 : 10);
}

static struct frame frame_open(struct buf *out, const json_t *report, double height, double margin,
			       const char *title)
{
	const json_t *series = json_object_get(report, "series");
	struct frame frame = { .out = out,
			       .from_ms = real_at(series, "from_ms"),
			       .step_ms = real_at(series, "step_ms"),
			       .top = margin,
			       .bottom = margin + height };

	frame.until_ms = frame.from_ms + MAX(real_at(report, "took_ms"), 1);
	JSON_EACH (stamp, json_object_get(report, "timeline")) {
		if (strcmp(string_at(stamp, "stamp"), "restored") == 0)
			frame.restored_ms = real_at(stamp, "at_ms");
	}
	buf_printf(out, "<div class=wide><svg viewBox='0 0 %d %.0f' role=img ", WIDTH,
		   height + 2 * margin);
	markup(out, "aria-label='%s'>", title);
	return frame;
}

static void draw_phase(const struct frame *frame, const char *name, double from_ms, double until_ms)
{
	const double left = x_of(frame, from_ms), right = x_of(frame, until_ms);

	if (right - left > 9.0 * (double)strlen(name))
		buf_printf(frame->out, "<text class='phase %s' x='%.1f' y='15'>%s</text>", name,
			   (left + right) / 2, name);
}

static void draw_time(const struct frame *frame)
{
	const double tick_s = round_up((frame->until_ms - frame->from_ms) / 1e3 / MAX_TICKS);
	const double first_s = ceil(frame->from_ms / 1e3 / tick_s) * tick_s;

	buf_printf(frame->out, "<path class=band d='M%.1f 0H%.1fV%.0fH%.1fz'/>", x_of(frame, 0),
		   x_of(frame, frame->restored_ms), frame->bottom, x_of(frame, 0));
	draw_phase(frame, "baseline", frame->from_ms, 0);
	draw_phase(frame, "fault", 0, frame->restored_ms);
	if (frame->restored_ms > 0)
		draw_phase(frame, "recovery", frame->restored_ms, frame->until_ms);
	buf_printf(frame->out, "<path class=axis d='M%d %.0fH%d'/>", LEFT, frame->bottom, RIGHT);
	for (int i = 0; i <= MAX_TICKS; i++) {
		const double at_s = first_s + i * tick_s, x = x_of(frame, at_s * 1e3);

		if (x <= RIGHT)
			buf_printf(frame->out,
				   "<path class=axis d='M%.1f %.0fv4'/>"
				   "<text class=time x='%.1f' y='%.0f'>%.0f s</text>",
				   x, frame->bottom, x, frame->bottom + 18, at_s);
	}
}

/* Rounds the frame's `max` up. */
static void draw_scale(struct frame *frame)
{
	const double tick = round_up(frame->max / 5);

	frame->max = ceil(frame->max / tick) * tick;
	for (int i = 0; i <= MAX_TICKS && i * tick <= frame->max; i++) {
		const double y = y_of(frame, i * tick);

		buf_printf(frame->out,
			   "<path class=grid d='M%d %.1fH%d'/>"
			   "<text class=scale x='%d' y='%.1f'>%g%s</text>",
			   LEFT, y, RIGHT, LEFT - 8, y + 4, tick < 1e3 ? i * tick : i * tick / 1e3,
			   tick < 1e3 || i == 0 ? "" : "k");
	}
}

static const json_t *values_of(const json_t *list, size_t series)
{
	return json_object_get(json_array_get(list, series), "values");
}

/* Sums the series in [first, end) at one step. */
static double sum_of(const json_t *list, size_t first, size_t end, size_t step)
{
	double sum = 0;

	for (size_t i = first; i < end; i++)
		sum += json_number_value(json_array_get(values_of(list, i), step));
	return sum;
}

static double peak_of(const json_t *list, size_t first, size_t end)
{
	double peak = 0;

	for (size_t step = 0; step < json_array_size(values_of(list, first)); step++)
		peak = fmax(peak, sum_of(list, first, end, step));
	return peak;
}

/* Writes the unterminated "<TAG class='COLOUR". */
static void open_coloured(struct buf *out, const char *tag, const json_t *list, size_t series)
{
	if (strcmp(string_at(json_array_get(list, series), "name"), "failed") == 0)
		buf_printf(out, "<%s class='failed", tag);
	else
		buf_printf(out, "<%s class='c%zu", tag, series % N_COLOURS);
}

static void draw_legend(struct buf *out, const json_t *list)
{
	buf_add_str(out, "<ul class=legend>");
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (peak_of(list, i, i + 1) <= 0)
			continue;
		open_coloured(out, "li", list, i);
		markup(out, "'>%s</li>", string_at(json_array_get(list, i), "name"));
	}
	buf_add_str(out, "</ul>");
}

static void draw_bars(const struct frame *frame, const json_t *list, size_t series)
{
	for (size_t step = 0; step < json_array_size(values_of(list, series)); step++) {
		const double low = sum_of(list, 0, series, step);
		const double high = sum_of(list, 0, series + 1, step);
		const double left = x_of_step(frame, (double)step) + 0.7;

		if (high > low)
			buf_printf(frame->out, "M%.1f %.1fH%.1fV%.1fH%.1fz", left, y_of(frame, low),
				   x_of_step(frame, (double)step + 1) - 0.7, y_of(frame, high),
				   left);
	}
}

static void draw_line(const struct frame *frame, const json_t *values)
{
	bool is_drawing = false;

	for (size_t step = 0; step < json_array_size(values); step++) {
		const json_t *value = json_array_get(values, step);

		if (json_is_number(value))
			buf_printf(frame->out, "%c%.1f %.1f", is_drawing ? 'L' : 'M',
				   x_of_step(frame, (double)step + 0.5),
				   y_of(frame, json_number_value(value)));
		is_drawing = json_is_number(value);
	}
}

void chart_series(struct buf *out, const json_t *report, const json_t *list, enum chart_form form,
		  const char *title)
{
	const size_t n = json_array_size(list);
	const bool is_strip = form == CHART_STRIP;

	if (!is_strip)
		draw_legend(out, list);
	struct frame frame = frame_open(out, report, is_strip ? STRIP_HEIGHT : PLOT_HEIGHT,
					is_strip ? 0 : MARGIN, title);
	frame.max = form == CHART_LINES ? 1 : fmax(peak_of(list, 0, n), 1);
	for (size_t i = 0; i < n; i++)
		frame.max = fmax(frame.max, peak_of(list, i, i + 1));
	if (!is_strip) {
		draw_time(&frame);
		draw_scale(&frame);
	}
	for (size_t i = 0; i < n; i++) {
		open_coloured(out, "path", list, i);
		buf_add_str(out, form == CHART_LINES ? " line' d='" : " bars' d='");
		if (form == CHART_LINES)
			draw_line(&frame, values_of(list, i));
		else
			draw_bars(&frame, list, i);
		markup(out, "'><title>%s</title></path>",
		       string_at(json_array_get(list, i), "name"));
	}
	buf_add_str(out, "</svg></div>\n");
}

/* Draws a line from the fault's start or end, with the label on the side that has space. */
static void draw_stamp(const struct frame *frame, const json_t *stamp, double y)
{
	const double at_ms = real_at(stamp, "at_ms"), x = x_of(frame, at_ms);
	const double root = x_of(frame, at_ms > frame->restored_ms ? frame->restored_ms : 0);
	const bool is_left = x > 0.7 * WIDTH;

	markup(frame->out, "<g class='stamp %s'>", string_at(stamp, "side"));
	buf_printf(frame->out,
		   "<path d='M%.1f %.0fH%.1f'/><circle cx='%.1f' cy='%.0f' r='4.5'/>"
		   "<text x='%.1f' y='%.0f' text-anchor=%s>",
		   root, y, x, x, y, is_left ? x - 12 : x + 12, y + 4, is_left ? "end" : "start");
	markup(frame->out, "<tspan>%s</tspan>&ensp;%s</text></g>", words_ms(at_ms).text,
	       string_at(stamp, "text"));
}

void chart_timeline(struct buf *out, const json_t *report)
{
	const json_t *stamps = json_object_get(report, "timeline");
	const double height = (double)json_array_size(stamps) * ROW_HEIGHT + 6;

	buf_add_str(out, "<ul class=legend><li class=drill>the drill<li class=cluster>the cluster"
			 "<li class=clients>the clients</ul>");
	const struct frame frame = frame_open(out, report, height, MARGIN, "Timeline");
	draw_time(&frame);
	for (size_t i = 0; i < json_array_size(stamps); i++)
		draw_stamp(&frame, json_array_get(stamps, i),
			   MARGIN + ((double)i + 0.5) * ROW_HEIGHT);
	buf_add_str(out, "</svg></div>\n");
}
