/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_prune: recognizes gates only in the form that the CRS writes. Any other directive counts as a
 * rule, of both phases unless its phase is certain.
 */
#include "edge/guard/waf_prune.h"

#include <fnmatch.h>
#include <stdio.h>

#include "edge/guard/lines.h"

enum { PHASE_1 = 1, PHASE_2 = 2, BOTH_PHASES = PHASE_1 | PHASE_2 };

struct gate {
	unsigned phase;
	bool is_level_1;
	struct span marker; /* with its closing quote */
};

static const uint8_t *text_find(struct span text, const char *needle)
{
	return text.len ? memmem(text.at, text.len, needle, strlen(needle)) : NULL;
}

/* Skips comments, and includes continuation lines. */
static bool directive_cut(struct span *rest, struct span *ret_directive)
{
	struct span line;

	do {
		if (!lines_cut(rest, &line))
			return false;
		line = span_trim(line);
	} while (!line.len || line.at[0] == '#');
	const uint8_t *start = line.at;
	while (span_ends(line, SPAN_LIT("\\")) && lines_cut(rest, &line)) {
	}
	*ret_directive = span_of(start, (size_t)(line.at + line.len - start));
	return true;
}

static bool gate_read(struct span directive, struct gate *ret_gate)
{
	static const char form[] =
		"SecRule TX:@(EXECUTING|DETECTION)_PARANOIA_LEVEL \"\\@lt [1-4]\" \"id:+([0-9]),"
		"phase:[12],pass,nolog,*(@(tag|ver):'+([-_./[:alnum:]])',)"
		"skipAfter:+([-_.[:alnum:]])\"";
	char line[256];

	if (directive.len >= sizeof(line) ||
	    snprintf(line, sizeof(line), "%.*s", SPAN_FMT(directive)) != (int)directive.len ||
	    fnmatch(form, line, FNM_EXTMATCH) != 0)
		return false;
	*ret_gate = (struct gate){
		.phase = strstr(line, "phase:")[strlen("phase:")] == '1' ? PHASE_1 : PHASE_2,
		.is_level_1 = strstr(line, "\"@lt 1\"") != NULL,
		.marker = span_from(directive, (size_t)(strrchr(line, ':') + 1 - line)),
	};
	return true;
}

static unsigned rule_phases(struct span rule, bool is_chained)
{
	if (!text_find(rule, "phase:"))
		return is_chained ? 0 : BOTH_PHASES;
	unsigned phases = (text_find(rule, "phase:1,") ? PHASE_1 : 0) |
			  (text_find(rule, "phase:2,") ? PHASE_2 : 0);
	return phases ? phases : BOTH_PHASES;
}

/* A gate also clears or extends MATCHED_VARS, which the next rule may read. That has no effect if
 * the next rule is a gate for level 1, because it clears them. Those gates therefore stay. */
static bool starts_with_gates(struct span text)
{
	struct span directive;
	struct gate gate;
	unsigned phases = 0;

	while (directive_cut(&text, &directive) && gate_read(directive, &gate) && gate.is_level_1)
		phases |= gate.phase;
	return phases == BOTH_PHASES;
}

void waf_prune_gates(uint8_t *text, size_t len, struct span next)
{
	struct span rest = span_of(text, len), directive, marker = SPAN_NONE;
	const uint8_t *last_rule[] = { [PHASE_1] = text, [PHASE_2] = text };
	bool is_chained = false, ends_at_marker = false;
	struct gate gate;

	if (!starts_with_gates(next) || text_find(rest, "skip:")) /* `skip` counts rules */
		return;
	while (directive_cut(&rest, &directive)) {
		ends_at_marker = span_starts(directive, SPAN_LIT("SecMarker \"")) &&
				 span_eq(span_from(directive, strlen("SecMarker \"")), marker);
		if (!is_chained && gate_read(directive, &gate) &&
		    (!marker.len || span_eq(gate.marker, marker))) {
			marker = gate.marker;
		} else if (!ends_at_marker) {
			unsigned phases = rule_phases(directive, is_chained);
			for (unsigned phase = PHASE_1; phase <= PHASE_2; phase++)
				last_rule[phase] = phases & phase ? directive.at + directive.len
								  : last_rule[phase];
			is_chained =
				text_find(directive, "chain,") || text_find(directive, "chain\"");
		}
	}
	for (rest = span_of(text, len); ends_at_marker && directive_cut(&rest, &directive);) {
		if (gate_read(directive, &gate) && !gate.is_level_1 &&
		    directive.at >= last_rule[gate.phase])
			text[directive.at - text] = '#';
	}
}
