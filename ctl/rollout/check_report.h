/* SPDX-License-Identifier: Apache-2.0
 *
 * check_report: what the members found when they checked a revision.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"

enum { CHECK_MAX_REPORTS = 16 }; /* members that are asked for their messages */

/* Reports on the rollout in the client's state, whose check has ended. Sets "checks", "messages"
 * and "restart_needed" in the client's result, and prints them; the table of members only
 * `with_table`. Returns whether a member rejects the configuration. */
bool check_report_show(struct rollout_client *client, const struct bundle *bundle, bool with_table);
/* Prints the errors of a member that could not load the revision. The history has only their place.
 */
void check_report_show_failure(struct rollout_client *client);

/* `findings` is a list of {text, members}. */
void check_report_add_finding(json_t *findings, const char *text, const char *member);
void check_report_print_findings(struct buf *out, const char *prefix, const json_t *findings);
void check_report_print_members(struct buf *out, const json_t *members); /* " [a, b]" */
