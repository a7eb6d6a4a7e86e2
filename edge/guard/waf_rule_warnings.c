/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_rule_warnings: one pass over a file records the first line of each finding; warnings follow
 * at the end.
 */
#include "edge/guard/waf_rule_warnings.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "edge/guard/lines.h"

/* The variables that CRS 4 renamed, by enum waf_crs. */
enum { VARIABLE_SCORE, VARIABLE_BLOCKING_LEVEL, VARIABLE_DETECTION_LEVEL, N_VARIABLES };
static const char *const variables[N_VARIABLES][WAF_CRS_4 + 1] = {
	{ NULL, "tx.anomaly_score_pl", "tx.inbound_anomaly_score_pl" },
	{ NULL, "tx.paranoia_level", "tx.blocking_paranoia_level" },
	{ NULL, "tx.executing_paranoia_level", "tx.detection_paranoia_level" },
};

/* Line numbers; 0: not found. */
struct waf_findings {
	size_t sets[N_VARIABLES][WAF_CRS_4 + 1];
	size_t other_setup, response_rule, late_score;
	bool is_phase_2; /* the last rule that named a phase */
	bool denies;     /* some rule of the file blocks by itself */
};

/* Returns the text after the first `needle` at a word start, ignoring case; .at is NULL if none. */
static struct span text_after_word(struct span text, const char *needle)
{
	struct span wanted = span_str(needle);

	for (size_t at = 0; at + wanted.len <= text.len; at++) {
		if (tolower(text.at[at]) == tolower(wanted.at[0]) &&
		    (at == 0 || !isalnum(text.at[at - 1])) &&
		    span_ieq(span_first(span_from(text, at), wanted.len), wanted))
			return span_from(text, at + wanted.len);
	}
	return SPAN_NONE;
}

static bool starts_with_nocase(struct span text, const char *needle)
{
	return span_ieq(span_first(text, strlen(needle)), span_str(needle));
}

/* The digits at the start of an action's value, which may be quoted. 0: there are none. */
static uint64_t action_number(struct span text)
{
	uint64_t number = 0;
	size_t len = 0;

	text = span_from(text, starts_with_nocase(text, "'"));
	while (len < text.len && isdigit(text.at[len]))
		len++;
	return span_to_u64(span_first(text, len), UINT32_MAX, &number) ? number : 0;
}

enum waf_crs waf_scan_version(struct span text, struct span *ret_version)
{
	struct span line, version = SPAN_LIT("");

	while (!version.len && lines_cut(&text, &line)) {
		struct span rest = starts_with_nocase(span_trim(line), "SecComponentSignature")
					   ? text_after_word(line, "OWASP_CRS/")
					   : SPAN_NONE;
		if (rest.len)
			version = span_first(rest, span_find(rest, '"'));
	}
	*ret_version = version;
	if (starts_with_nocase(version, "3.3."))
		return WAF_CRS_3;
	return starts_with_nocase(version, "4.") ? WAF_CRS_4 : WAF_CRS_UNKNOWN;
}

static void waf_scan_ids(struct waf_scan *scan, struct span line)
{
	scan->has_include |=
		starts_with_nocase(line, "Include") || starts_with_nocase(line, "SecRemoteRules");
	while (scan->conf->n_exclude && (line = text_after_word(line, "id:")).at) {
		uint64_t id = action_number(line);
		for (size_t i = 0; i < scan->conf->n_exclude; i++)
			scan->is_excluded_found[i] |= scan->conf->exclude[i] == id;
	}
}

static void record_first_line(size_t *first, bool is_found, size_t number)
{
	if (is_found && !*first)
		*first = number;
}

static bool line_sets_variable(struct span line, const char *name)
{
	while ((line = text_after_word(line, "setvar:")).at) {
		if (starts_with_nocase(span_from(line, starts_with_nocase(line, "'")), name))
			return true;
	}
	return false;
}

/* `name` is an action without a value. The same word in a pattern or message does not count. */
static bool line_has_action(struct span line, const char *name)
{
	size_t start = 0;

	for (size_t at = 0; at <= line.len; at++) {
		if (at < line.len && !strchr(",\"\\", line.at[at]))
			continue;
		if (span_ieq(span_trim(span_from(span_first(line, at), start)), span_str(name)))
			return true;
		start = at + 1;
	}
	return false;
}

static void waf_warn_late_score(struct waf_scan *scan, const struct waf_findings *found,
				const void *place, const char *name)
{
	char text[GUARD_WARNING_BYTES];

	snprintf(text, sizeof(text),
		 "%s: line %zu: this anomaly score is added after the CRS has evaluated the total; "
		 "list the file in `settings`, or use `deny`",
		 name, found->late_score);
	if (found->denies) /* that rule may be the one that does */
		guard_warn(scan->warnings, place, "%s", text);
	else
		waf_scan_refuse(scan, place, "%s", text);
}

static void waf_scan_line(const struct waf_scan *scan, struct waf_findings *found, struct span line,
			  size_t number)
{
	struct span phase = starts_with_nocase(line, "SecDefaultAction")
				    ? SPAN_NONE
				    : text_after_word(line, "phase:");
	struct span setup = text_after_word(line, "tx.crs_setup_version=");

	if (phase.at)
		found->is_phase_2 =
			action_number(phase) == 2 || starts_with_nocase(phase, "request");
	found->denies |= line_has_action(line, "deny") || line_has_action(line, "drop");
	record_first_line(&found->response_rule,
			  action_number(phase) > 2 || starts_with_nocase(phase, "response") ||
				  starts_with_nocase(phase, "logging"),
			  number);
	record_first_line(
		&found->other_setup,
		setup.at && !starts_with_nocase(setup, scan->crs == WAF_CRS_3 ? "3" : "4"), number);
	for (size_t i = 0; i < N_VARIABLES; i++) {
		for (int crs = WAF_CRS_3; crs <= WAF_CRS_4; crs++) {
			bool is_set = line_sets_variable(line, variables[i][crs]);
			record_first_line(&found->sets[i][crs], is_set, number);
			record_first_line(&found->late_score,
					  is_set && i == VARIABLE_SCORE && found->is_phase_2,
					  number);
		}
	}
}

void waf_scan_refuse(struct waf_scan *scan, const void *place, const char *format, ...)
{
	va_list args;

	if (scan->invalid.place)
		return;
	scan->invalid.place = place;
	va_start(args, format);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(scan->invalid.text, sizeof(scan->invalid.text), format, args);
	va_end(args);
}

static void waf_warn_version(struct waf_scan *scan, const struct waf_findings *found,
			     const void *place, const char *name)
{
	enum waf_crs loaded = scan->crs, other = loaded == WAF_CRS_3 ? WAF_CRS_4 : WAF_CRS_3;
	const char *version = loaded == WAF_CRS_3 ? "3.3" : "4";

	if (found->other_setup)
		guard_warn(scan->warnings, place,
			   "%s: line %zu: this setup file is not for CRS %s, which ignores some of "
			   "its "
			   "settings; set crs_setup to the file that belongs to the rules",
			   name, found->other_setup, version);
	for (size_t i = 0; i < N_VARIABLES; i++) {
		const char *level = i == VARIABLE_SCORE ? "N" : "";
		char text[GUARD_WARNING_BYTES];

		if (!found->sets[i][other] || found->sets[i][loaded])
			continue;
		snprintf(text, sizeof(text), "%s: line %zu: CRS %s ignores %s%s; set %s%s instead",
			 name, found->sets[i][other], version, variables[i][other], level,
			 variables[i][loaded], level);
		if (i == VARIABLE_DETECTION_LEVEL) /* it only adds to the audit log */
			guard_warn(scan->warnings, place, "%s", text);
		else
			waf_scan_refuse(scan, place, "%s", text);
	}
}

void waf_scan_file(struct waf_scan *scan, enum waf_file kind, const void *place, const char *path,
		   struct span text)
{
	const char *name = basename(path);
	struct waf_findings found = { 0 };
	struct span line;

	for (size_t number = 1; lines_cut(&text, &line); number++) {
		line = span_trim(span_skip_bom(line));
		if (starts_with_nocase(line, "#"))
			continue;
		waf_scan_ids(scan, line);
		if (kind != WAF_FILE_CRS)
			waf_scan_line(scan, &found, line, number);
	}
	if (scan->crs != WAF_CRS_UNKNOWN)
		waf_warn_version(scan, &found, place, name);
	if (found.response_rule)
		guard_warn(
			scan->warnings, place,
			"%s: line %zu: rules in phases 3 to 5 never run, because responses are not "
			"inspected; use phase 1 or 2, or remove them",
			name, found.response_rule);
	if (found.late_score && kind == WAF_FILE_AFTER && scan->conf->core_rules)
		waf_warn_late_score(scan, &found, place, name);
}

void waf_scan_end(const struct waf_scan *scan)
{
	for (size_t i = 0; !scan->has_include && i < scan->conf->n_exclude; i++) {
		if (!scan->is_excluded_found[i])
			guard_warn(
				scan->warnings, &scan->conf->exclude[i],
				"no loaded rule has the id %u, so nothing is excluded; ids differ "
				"between CRS versions, so take the id from the audit log",
				scan->conf->exclude[i]);
	}
}
