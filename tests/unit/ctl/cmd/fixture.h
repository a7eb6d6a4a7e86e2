/* SPDX-License-Identifier: Apache-2.0
 *
 * fixture: runs one command with an answer prepared, and keeps what it asked and printed.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "ctl/lib/command.h"

enum { FIXTURE_MAX_WORDS = 16 };

static struct {
	const char *answer; /* JSON; NULL: `error` */
	const char *error;
	long status;        /* not 0: all but a GET are refused with this status and `error` */
	char asked[2048];   /* the last request */
	char changed[2048]; /* the last one that was not a GET */
	void (*amend)(const struct api_request *request, struct api_response *answer); /* or NULL */
} fixture;

static inline void fixture_ask(const struct api_endpoint *door, const struct api_request *ask,
			       struct api_response *ret_answer)
{
	char why[160];

	snprintf(fixture.asked, sizeof(fixture.asked), "%s %s %s",
		 ask->method ? ask->method : "GET", door->admin, ask->path);
	if (ask->method)
		memcpy(fixture.changed, fixture.asked, sizeof(fixture.changed));
	bool succeeds = fixture.answer && !(fixture.status && ask->method);
	*ret_answer = (struct api_response){ .r = succeeds ? 0 : -EIO, .status = fixture.status };
	if (succeeds)
		ret_answer->json =
			json_from(span_str(fixture.answer), API_MAX_BYTES, why, sizeof(why));
	else
		snprintf(ret_answer->error, API_ERROR_MAX, "%s", fixture.error);
	if (fixture.amend)
		fixture.amend(ask, ret_answer);
}

/* Words after "meridianctl", separated by one space. The caller frees ret_output: both streams. */
static inline int fixture_run(const char *line, char **ret_output)
{
	struct ctl ctl = { .send = fixture_ask };
	char *words[FIXTURE_MAX_WORDS] = { NULL };
	char *copy = strdup(line), *rest = copy;
	char program[] = "meridianctl";
	int n = 0;

	words[n++] = program;
	while (rest && *rest && n < FIXTURE_MAX_WORDS - 1)
		words[n++] = strsep(&rest, " ");
	buf_init(&ctl.out, COMMAND_MAX_OUTPUT_BYTES);
	buf_init(&ctl.err, COMMAND_MAX_OUTPUT_BYTES);
	int status = command_run(&ctl, n, words);
	buf_add(&ctl.out, buf_span(&ctl.err));
	*ret_output = strdup(buf_text(&ctl.out));
	buf_fini(&ctl.out);
	buf_fini(&ctl.err);
	free(copy);
	return status;
}

static inline void fixture_expect(const char *line, int status, const char *const *parts)
{
	char *output;
	int got = fixture_run(line, &output);

	if (got != status)
		fail_msg("'%s': status %d: %s", line, got, output);
	for (; *parts; parts++) {
		if (!strstr(output, *parts))
			fail_msg("'%s': no '%s' in: %s", line, *parts, output);
	}
	free(output);
}

static inline void fixture_expect_exactly(const char *line, int status, const char *expected)
{
	char *output;

	assert_int_equal(fixture_run(line, &output), status);
	assert_string_equal(output, expected);
	free(output);
}

#define EXPECT(line, status, ...)                                                                  \
	fixture_expect(line, status, (const char *const[]){ __VA_ARGS__, NULL })
