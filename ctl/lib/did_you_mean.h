/* SPDX-License-Identifier: Apache-2.0
 *
 * did_you_mean: "did you mean" for mistyped words and names. A suggestion never changes an exit
 * status.
 */
#pragma once

#include "ctl/lib/command.h"

/* Reports "unknown NOUN 'word'", with the nearest of the keys of `known` if one is near. */
void suggest_report(struct ctl *ctl, const char *noun, const char *word, json_t *known);
/* Like suggest_report(), but silent and false if the word is known or no key is near. */
bool suggest_if_near(struct ctl *ctl, const char *noun, const char *word, json_t *known);

/* Both return COMMAND_USAGE. `options`: those of the command; the common ones are added. */
int suggest_command(struct ctl *ctl, const char *word);
int suggest_option(struct ctl *ctl, const char *word, const struct command_option *options);
/* Compares ctl->words with the forms of ctl->command. Silent if they match one. */
void suggest_subcommand(struct ctl *ctl);

/* Looks up the names in a refused request, and reports those that are near a name in the cluster.
 * Returns true if a report explains the refusal. */
bool suggest_names(struct ctl *ctl, const struct api_request *req,
		   const struct api_response *answer);

/* An object whose keys are the `field` of each item of a JSON list. Owned by the caller. */
json_t *names_in(const json_t *items, const char *field);
