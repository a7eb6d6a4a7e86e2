/* SPDX-License-Identifier: Apache-2.0
 *
 * report_html: all report text is escaped by markup_printf(). A report may come from a file, so
 * none of its numbers bounds a loop. Charts are SVG, coloured by classes of report_html.css.
 */
#include "ctl/drill/report_html.h"

#include "ctl/drill/report_chart.h"

extern const struct span drill_page_css;

static const struct {
	const char *key, *name, *note;
} measures[] = {
	{ "decided_ms", "DNS changed", "on all GTMs" },
	{ "moved_ms", "Traffic moved", "95% of the target's clients" },
	{ "errors_end_ms", "Errors ended", "after the fault started" },
	{ "availability_pct", "Availability", "during the fault" },
	{ "p99_ms", "p99 latency", "during the fault" },
	{ "recovered_ms", "Recovered", "after the fault ended" },
};

static void section(struct buf *out, const char *id, const char *title, const char *note)
{
	markup(out, "<section id='%s'><h2>%s</h2><p class=note>%s</p>\n", id, title, note);
}

static void write_head(struct buf *out, const json_t *report)
{
	const char *name = string_at(report, "name"), *outcome = string_at(report, "outcome");

	markup(out,
	       "<!doctype html>\n<html lang=en><meta charset=utf-8>"
	       "<meta name=viewport content='width=device-width, initial-scale=1'>"
	       "<meta http-equiv=Content-Security-Policy "
	       "content=\"default-src 'none'; style-src 'unsafe-inline'\">"
	       "<title>%s: %s &middot; Meridian drill</title>\n<style>",
	       name, outcome);
	buf_add(out, drill_page_css);
	markup(out,
	       "</style>\n<main><header><p class=brand>Meridian &middot; failover drill</p>"
	       "<h1>%s</h1><p class=hypothesis>%s</p>"
	       "<p class='verdict %s'><b>%s</b><span>%s</span></p>\n",
	       name, string_at(report, "hypothesis"), outcome, outcome,
	       string_at(report, "reason"));
	markup(out, "<dl><div><dt>Fault<dd>%s, for %s", string_at(report, "fault"),
	       words_at(report, "duration_ms").text);
	if (number_at(report, "ramp_ms") > 0)
		markup(out, " after a ramp of %s", words_at(report, "ramp_ms").text);
	markup(out,
	       "</div><div><dt>Target<dd>%s</div><div><dt>Owner<dd>%s</div><div><dt>Started<dd>%s</"
	       "div><div><dt>Test URL<dd>%s</div></dl></header>\n",
	       string_at(report, "target"), string_at(report, "owner"),
	       words_date(number_at(report, "began_at_ms")).text, string_at(report, "url"));
}

static void write_measures(struct buf *out, const json_t *report)
{
	buf_add_str(out, "<ul class=measures>");
	for (size_t i = 0; i < ARRAY_LEN(measures); i++)
		markup(out, "<li>%s<b>%s</b><small>%s</small>", measures[i].name,
		       words_at(json_object_get(report, "measures"), measures[i].key).text,
		       measures[i].note);
	buf_add_str(out, "</ul>\n");
}

/* Starts the table row of an objective or a pre-check, and leaves it open. */
static void write_tick(struct buf *out, const json_t *row)
{
	buf_add_str(out, flag_at(row, "ok") ? "<tr><td class='tick pass' title=met>&check;"
					    : "<tr><td class='tick fail' title='not met'>&cross;");
	markup(out, "<td>%s", string_at(row, "text"));
}

static void write_objectives(struct buf *out, const json_t *report)
{
	section(out, "objectives", "Objectives",
		"The limits were set or derived before the drill started.");
	buf_add_str(out, "<table>");
	JSON_EACH (objective, json_object_get(report, "objectives")) {
		write_tick(out, objective);
		if (json_object_get(objective, "why"))
			markup(out, "<p class=why><b>Why it failed:</b> %s</p>",
			       string_at(objective, "why"));
		if (json_object_get(objective, "derivation"))
			markup(out, "<p class=note>%s</p>", string_at(objective, "derivation"));
		markup(out, "<td class=n><b>%s</b>",
		       words_at(json_object_get(report, "measures"),
				string_at(objective, "measure"))
			       .text);
	}
	buf_add_str(out, "</table></section>\n");
}

static void write_budget(struct buf *out, const json_t *budget)
{
	const double pct = real_at(budget, "spent_pct");

	section(out, "budget", "Error budget",
		"This estimate assumes that all users saw the same errors as the synthetic "
		"clients.");
	markup(out, "<p class=spent><b>%s</b> spent</p>", words_pct(pct).text);
	buf_printf(out, "<div class=meter><i style='width:%.1f%%'></i></div>",
		   pct > 0 ? MAX(MIN(pct, 100), 0.8) : 0);
	markup(out,
	       "<p>The errors equal a full outage of <b>%s</b>. An SLO of %s allows %s in "
	       "%s.</p></section>\n",
	       words_at(budget, "spent_ms").text, words_at(budget, "availability_pct").text,
	       words_at(budget, "allowed_ms").text, words_at(budget, "period_ms").text);
}

/* Leaves the section open. */
static void write_chart(struct buf *out, const json_t *report, const char *key,
			enum chart_form form, const char *title, const char *note)
{
	section(out, key, title, note);
	chart_series(out, report, json_object_get(json_object_get(report, "series"), key), form,
		     title);
}

static void write_traffic(struct buf *out, const json_t *report)
{
	write_chart(out, report, "traffic", CHART_BARS, "Traffic by region",
		    "Synthetic requests per second, by the region that DNS selected. The strips "
		    "below show each observer.");
	JSON_EACH (observer, json_object_get(report, "observers")) {
		const json_t *fault = json_object_get(json_object_get(observer, "visits"), "fault");

		markup(out,
		       "<p class=observer><span><b>%s</b> %s clients, run by %s</span>"
		       "<span>during the fault %s of %s failed &middot; p99 %s</span></p>",
		       string_at(observer, "name"), words_at(observer, "clients").text,
		       string_at(observer, "run_by"), words_at(fault, "failed").text,
		       words_at(fault, "visits").text, words_at(fault, "p99_ms").text);
		chart_series(out, report, json_object_get(observer, "traffic"), CHART_STRIP,
			     string_at(observer, "name"));
	}
	buf_add_str(out, "</section>\n");
}

static void write_errors(struct buf *out, const json_t *report)
{
	json_t *errors = json_object_get(report, "errors"), *count;
	const char *text;

	if (json_object_size(errors) == 0)
		section(out, "errors", "Client errors", "No synthetic request failed.");
	else
		write_chart(out, report, "errors", CHART_BARS, "Client errors",
			    "Failed synthetic requests per second. The clients do not retry.");
	buf_add_str(out, "<table>");
	json_object_foreach(errors, text, count)
		markup(out, "<tr><td>%s<td class=n>%s &times;", text, words_at(errors, text).text);
	buf_add_str(out, "</table></section>\n");
}

static void write_latency(struct buf *out, const json_t *report)
{
	const char *name;
	json_t *period;

	write_chart(out, report, "latency_ms", CHART_LINES, "Client latency",
		    "Latency of successful synthetic requests in milliseconds, including DNS and "
		    "the handshake.");
	buf_add_str(out, "<table><tr><th><th class=n>Requests<th class=n>Failed<th class=n>p50<th "
			 "class=n>p99");
	json_object_foreach(json_object_get(report, "visits"), name, period)
		markup(out, "<tr><td>%s<td class=n>%s<td class=n>%s<td class=n>%s<td class=n>%s",
		       name, words_at(period, "visits").text, words_at(period, "failed").text,
		       words_at(period, "p50_ms").text, words_at(period, "p99_ms").text);
	buf_add_str(out, "</table></section>\n");
}

static bool says_alike(const json_t *a, const json_t *b, const char *key)
{
	return strcmp(string_at(a, key), string_at(b, key)) == 0;
}

/* Returns true if another GTM reported the same event within 2 s. */
static bool is_echo(const json_t *event, const json_t *later)
{
	return real_at(later, "at_ms") - real_at(event, "at_ms") < 2e3 &&
	       says_alike(event, later, "subject") && says_alike(event, later, "text") &&
	       says_alike(event, later, "why") && !says_alike(event, later, "gtm");
}

static void write_events(struct buf *out, json_t *all)
{
	CLEANUP(json_drop) json_t *events = json_copy(all);

	for (const json_t *event; (event = json_array_get(events, 0));
	     json_array_remove(events, 0)) {
		const bool is_decision = json_object_get(event, "why");

		markup(out, "<tr class=%s><td class=n>%s<td><b>%s</b> %s<td>%s<td>%s",
		       is_decision ? "decision" : "sign", words_at(event, "at_ms").text,
		       string_at(event, "subject"), string_at(event, "text"),
		       is_decision ? string_at(event, "why") : "", string_at(event, "gtm"));
		for (size_t i = 1; i < json_array_size(events); i++) {
			if (!is_echo(event, json_array_get(events, i)))
				continue;
			markup(out, ", %s", string_at(json_array_get(events, i), "gtm"));
			json_array_remove(events, i--);
		}
	}
}

static void write_steering(struct buf *out, const json_t *steering)
{
	json_t *events = json_object_get(steering, "events"), *at_ms;
	const char *gtm;

	if (json_array_size(events) == 0) {
		section(out, "steering", "Steering decisions", "No GTM saw a change.");
		buf_add_str(out, "</section>\n");
		return;
	}
	section(out, "steering", "Steering decisions",
		"The changes that the GTMs saw, and their decisions.");
	buf_add_str(out, "<div class=wide><table><tr><th class=n>Time<th>Event<th>Reason<th>GTM");
	write_events(out, events);
	buf_add_str(out, "</table></div><p class=note>");
	json_object_foreach(json_object_get(steering, "answer_changed_ms"), gtm, at_ms)
		markup(out, "%s changed its answer after %s. ", gtm,
		       words_ms(json_number_value(at_ms)).text);
	buf_add_str(out, "</p></section>\n");
}

static void write_run(struct buf *out, const json_t *run, const char *name)
{
	markup(out, "<tr><td>%s<td><span class='pill %s'>%s</span>", name,
	       string_at(run, "outcome"), string_at(run, "outcome"));
	for (size_t i = 0; i < ARRAY_LEN(measures); i++)
		markup(out, "<td class=n>%s",
		       words_at(json_object_get(run, "measures"), measures[i].key).text);
}

static void write_earlier(struct buf *out, const json_t *report)
{
	const json_t *earlier = json_object_get(report, "earlier");

	section(out, "earlier", "Compared with earlier drills",
		json_array_size(earlier)
			? "Runs of the same drill, newest first."
			: "The report directory has no earlier run of this drill.");
	buf_add_str(out, "<div class=wide><table><tr><th>Run<th>Outcome");
	for (size_t i = 0; i < ARRAY_LEN(measures); i++)
		markup(out, "<th class=n>%s", measures[i].name);
	write_run(out, report, "This run");
	JSON_EACH (run, earlier)
		write_run(out, run, words_date(number_at(run, "began_at_ms")).text);
	buf_add_str(out, "</table></div></section>\n");
}

static void write_plan(struct buf *out, const json_t *plan)
{
	section(out, "checks", "Pre-checks", "The results of the checks before the drill started.");
	buf_add_str(out, "<table>");
	JSON_EACH (check, json_object_get(plan, "checks"))
		write_tick(out, check);
	buf_add_str(out, "</table></section>\n");
	section(out, "plan", "Dry run", "The effect that was predicted before the drill.");
	buf_add_str(out, "<table><tr><th>Region<th>Predicted state<th class=n>Requests/s<th "
			 "class=n>Utilization");
	JSON_EACH (region, json_object_get(plan, "regions"))
		markup(out, "<tr><td>%s<td>%s<td class=n>%s &rarr; %s<td class=n>%s &rarr; %s",
		       string_at(region, "region"), flag_at(region, "up_after") ? "up" : "down",
		       words_at(region, "load_rps").text, words_at(region, "load_after_rps").text,
		       words_at(region, "full_pct").text, words_at(region, "full_after_pct").text);
	buf_add_str(out, "</table>");
	JSON_EACH (move, json_object_get(plan, "moves"))
		markup(out,
		       "<p>%s: %s of the clients near %s move from <b>%s</b> to <b>%s</b>.</p>",
		       string_at(move, "service"), words_at(move, "share_pct").text,
		       string_at(move, "clients_of"), string_at(move, "from"),
		       string_at(move, "to"));
	buf_add_str(out, "</section>\n");
}

void page_write(struct buf *out, const json_t *report)
{
	const json_t *plan = json_object_get(report, "plan");

	write_head(out, report);
	if (json_array_size(json_object_get(report, "timeline")) > 0) {
		write_measures(out, report);
		buf_add_str(out, "<div class=pair>");
		write_objectives(out, report);
		write_budget(out, json_object_get(report, "budget"));
		buf_add_str(out, "</div>");
		section(out, "timeline", "Timeline",
			"Times are measured from the start of the fault.");
		chart_timeline(out, report);
		buf_add_str(out, "</section>\n");
	}
	write_traffic(out, report);
	write_errors(out, report);
	write_latency(out, report);
	write_chart(out, report, "load_rps", CHART_LINES, "Edge load",
		    "Requests per second from all users, as reported to the coordinating GTM.");
	buf_add_str(out, "</section>\n");
	write_steering(out, json_object_get(report, "steering"));
	write_earlier(out, report);
	buf_add_str(out, "<div class=pair>");
	write_plan(out, plan);
	markup(out,
	       "</div><footer>Drill %s, coordinated through %s &middot; "
	       "<code>%s</code></footer></main></html>\n",
	       string_at(report, "id"), string_at(plan, "gtm"), string_at(report, "order"));
}
