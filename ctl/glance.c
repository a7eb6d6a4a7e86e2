/* SPDX-License-Identifier: Apache-2.0
 *
 * glance: see the header.
 */
#include "ctl/glance.h"

#include <stdarg.h>

#include "core/error.h"
#include "ctl/command.h"

enum { LINE_BYTES = 1024 };

typedef void (*rows_fn)(struct grid *table, const char *name, const json_t *item);

/* Rows for each of what an object has by name. */
static int print_named(struct buf *out, const char *const *headings, size_t n_headings,
		       json_t *items, rows_fn rows)
{
	struct grid *table;
	const char *name;
	const json_t *item;
	int r = grid_new(headings, n_headings, &table);

	if (r < 0)
		return err_pass(r);
	json_object_foreach(items, name, item) rows(table, name, item);
	r = grid_print(table, out);
	grid_free(table);
	return err_pass(r);
}

void load_cell(struct grid *table, long long load, long long capacity)
{
	if (capacity > 0)
		grid_cell(table, "%.0f%%", 100 * (double)load / (double)capacity);
	else
		grid_cell(table, "-");
}

static void region_begin(struct grid *table, const char *name, const json_t *region)
{
	grid_cell(table, "%.40s", name);
	grid_cell(table, "%s", string_at(region, "state"));
	grid_cell(table, "%lld/%lld", number_at(region, "edges_live"), number_at(region, "edges"));
	grid_cell(table, "%lld", number_at(region, "load_rps"));
	load_cell(table, number_at(region, "load_rps"), number_at(region, "capacity_rps"));
}

static void region_row(struct grid *table, const char *name, const json_t *region)
{
	region_begin(table, name, region);
	grid_cell(table, "%lld", number_at(region, "capacity_rps"));
	grid_cell(table, "%lld", number_at(region, "edges_draining"));
	grid_cell(table, "%s", string_at(region, "why"));
}

int glance_regions(struct buf *out, const json_t *overview)
{
	static const char *const headings[] = { "REGION", "STATE",     ">EDGES",    ">REQ/S",
						">LOAD",  ">CAPACITY", ">DRAINING", "WHY" };

	return print_named(out, headings, ARRAY_LEN(headings), json_object_get(overview, "regions"),
			   region_row);
}

/* What was not measured is not zero. */
static void measure_cell(struct grid *table, const json_t *number, double factor, const char *unit)
{
	if (json_is_number(number))
		grid_cell(table, "%.1f%s", json_number_value(number) * factor, unit);
	else
		grid_cell(table, "-");
}

static void traffic_row(struct grid *table, const char *name, const json_t *region)
{
	const json_t *latency = json_object_get(region, "latency_us");

	region_begin(table, name, region);
	grid_cell(table, "%lld", number_at(region, "connections"));
	measure_cell(table, json_object_get(region, "hit_ratio"), 100, "%");
	measure_cell(table, json_object_get(region, "error_ratio"), 100, "%");
	measure_cell(table, json_object_get(latency, "p50"), 1e-3, "ms");
	measure_cell(table, json_object_get(latency, "p90"), 1e-3, "ms");
	measure_cell(table, json_object_get(latency, "p99"), 1e-3, "ms");
	measure_cell(table, json_object_get(json_object_get(region, "rtt_us"), "p50"), 1e-3, "ms");
}

int glance_traffic(struct buf *out, const json_t *overview)
{
	static const char *const headings[] = { "REGION", "STATE",  ">EDGES", ">REQ/S",
						">LOAD",  ">CONNS", ">HITS",  ">5XX",
						">P50",   ">P90",   ">P99",   ">RTT" };
	CLEANUP(json_drop) json_t *rows = json_copy(json_object_get(overview, "regions"));

	json_object_set(rows, "(all)", json_object_get(overview, "total"));
	return print_named(out, headings, ARRAY_LEN(headings), rows, traffic_row);
}

static void answer_rows(struct grid *table, const char *name, const json_t *service)
{
	const json_t *flow, *names = json_object_get(service, "names");
	const char *first = json_string_value(json_array_get(names, 0));
	size_t i;

	json_array_foreach(json_object_get(service, "flows"), i, flow)
	{
		grid_cell(table, "%s%s", first ? first : "-",
			  json_array_size(names) > 1 ? ", ..." : "");
		grid_cell(table, "%.40s", name);
		grid_cell(table, "%.24s", string_at(flow, "from"));
		grid_cell(table, "%.24s", string_at(flow, "to"));
		grid_cell(table, "%lld%%", number_at(flow, "share_pct"));
	}
}

int glance_answers(struct buf *out, const json_t *overview)
{
	static const char *const headings[] = { "NAME", "SERVICE", "CLIENTS OF", "ARE SENT TO",
						">SHARE" };

	if (!json_object_get(overview, "steered_by"))
		return 0;
	buf_add_byte(out, '\n');
	int r = print_named(out, headings, ARRAY_LEN(headings),
			    json_object_get(overview, "services"), answer_rows);
	if (number_at(overview, "services_left_out") > 0)
		buf_printf(out, "and %lld services more\n",
			   number_at(overview, "services_left_out"));
	return err_pass(r);
}

__attribute__((format(printf, 2, 3))) static void notice(struct buf *out, const char *fmt, ...)
{
	char text[LINE_BYTES];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	buf_add_str(out, "! ");
	text_add_plain(out, text);
	buf_add_byte(out, '\n');
}

void glance_notices(struct buf *out, const json_t *overview)
{
	const json_t *drills = json_object_get(overview, "drills"), *item;
	const json_t *drill = json_object_get(drills, "drill"),
		     *incident = json_object_get(drills, "incident");
	const char *name;
	size_t i;

	json_array_foreach(json_object_get(overview, "overrides"), i, item)
	{
		name = json_string_value(json_object_get(item, "service"));
		notice(out, "Override: %s %s, for %s; it keeps %lld%%. %s", string_at(item, "kind"),
		       string_at(item, "region"), name ? name : "all services",
		       number_at(item, "keeps_pct"), string_at(item, "reason"));
	}
	json_object_foreach(json_object_get(overview, "services"), name, item)
	{
		if (json_is_true(json_object_get(item, "fail_open")))
			notice(out, "No region is up for %s: DNS answers as if all were.", name);
	}
	if (json_is_object(drill))
		notice(out, "A drill runs: %s, by %s: %s of %s.", string_at(drill, "name"),
		       string_at(drill, "owner"), string_at(drill, "fault"),
		       string_at(drill, "target"));
	if (json_is_object(incident))
		notice(out, "An incident is open: %s", string_at(incident, "reason"));
	json_array_foreach(json_object_get(overview, "warnings"), i, item)
	{
		if (json_is_string(item))
			notice(out, "%s", json_string_value(item));
	}
}
