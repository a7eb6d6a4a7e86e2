/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/syslog: a server of each kind that comes late, goes, is deaf, and comes again.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/log/syslog.h"

#include <stdio.h>

#include "core/base/clock.h"
#include "core/base/obj.h"

enum { PATIENCE_MS = 300 };

struct stage {
	char folder[40], path[64];
	struct syslog_conf conf;
	struct syslog *syslog;
	int server;   /* listens, or takes datagrams; -1: it is gone */
	int accepted; /* of a stream */
};

static void server_open(struct stage *stage)
{
	struct addr *addr = &stage->conf.server;
	bool is_stream = stage->conf.transport == SYSLOG_TCP;
	const int on = 1;

	stage->server = socket(addr->any.sa_family,
			       (is_stream ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
	assert_true(stage->server >= 0);
	setsockopt(stage->server, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	assert_int_equal(bind(stage->server, &addr->any, addr->len), 0);
	assert_int_equal(getsockname(stage->server, &addr->any, &addr->len), 0);
	if (is_stream)
		assert_int_equal(listen(stage->server, 8), 0);
}

static void server_close(struct stage *stage)
{
	fd_drop(&stage->accepted);
	fd_drop(&stage->server);
	unlink(stage->path);
}

/* `at`: "unix": a socket in a folder that goes away. */
static void stage_open(struct stage *stage, const char *at, int transport)
{
	char text[80];

	*stage = (struct stage){ .folder = "/tmp/meridian-syslog-XXXXXX",
				 .conf = { .facility = 16, .transport = transport },
				 .server = -1,
				 .accepted = -1 };
	assert_non_null(mkdtemp(stage->folder));
	snprintf(stage->path, sizeof(stage->path), "%s/log", stage->folder);
	snprintf(text, sizeof(text), "unix:%s", stage->path);
	assert_true(addr_parse(span_str(strcmp(at, "unix") == 0 ? text : at), &stage->conf.server));
}

static void stage_begin(struct stage *stage)
{
	assert_int_equal(syslog_new(&stage->conf, "meridian-test", PATIENCE_MS, &stage->syslog), 0);
}

static void stage_close(struct stage *stage)
{
	syslog_free(stage->syslog);
	server_close(stage);
	rmdir(stage->folder);
}

static uint32_t say(struct stage *stage, const char *lines)
{
	return syslog_send(stage->syslog, SYSLOG_ERROR, SPAN_LIT("test"), span_str(lines));
}

/* What came; a stream's until there are `len` bytes at least. */
static const char *server_read(struct stage *stage, size_t len)
{
	static char text[1024];
	size_t n = 0;

	if (stage->conf.transport == SYSLOG_TCP && stage->accepted < 0)
		stage->accepted = accept(stage->server, NULL, NULL);
	int fd = stage->accepted >= 0 ? stage->accepted : stage->server;
	do {
		ssize_t got = recv(fd, text + n, sizeof(text) - 1 - n, 0);
		assert_true(got > 0);
		n += (size_t)got;
	} while (stage->conf.transport == SYSLOG_TCP && n < len);
	text[n] = '\0';
	return text;
}

static void message_to_an_address_is_of_rfc_5424(void **state)
{
	struct stage stage;
	int year, month, day, hour, minute, used = 0;
	double second;
	char host[256] = "", expected[400];

	(void)state;
	stage_open(&stage, "[::1]:0", SYSLOG_UDP);
	server_open(&stage);
	stage_begin(&stage);
	assert_int_equal(say(&stage, "a line\n"), 0);
	const char *line = server_read(&stage, 0);
	assert_int_equal(sscanf(line, "<131>1 %d-%d-%dT%d:%d:%lfZ %n", &year, &month, &day, &hour,
				&minute, &second, &used),
			 6);
	assert_int_equal(gethostname(host, sizeof(host) - 1), 0);
	snprintf(expected, sizeof(expected), "%s meridian-test %d test - a line", host,
		 (int)getpid());
	assert_string_equal(line + used, expected);
	stage_close(&stage);
}

static void loggers_of_this_machine_are_told_no_host(void **state)
{
	struct stage stage;
	char expected[64];

	(void)state;
	stage_open(&stage, "unix", SYSLOG_UDP);
	server_open(&stage);
	stage_begin(&stage);
	assert_int_equal(say(&stage, "a line"), 0);
	const char *line = server_read(&stage, 0);
	assert_memory_equal(line, "<131>", 5); /* "Mmm dd hh:mm:ss " */
	snprintf(expected, sizeof(expected), "meridian-test[%d]: a line", (int)getpid());
	assert_string_equal(line + 5 + 16, expected);
	stage_close(&stage);
}

static void messages_of_a_stream_are_parted_by_length_or_newline(void **state)
{
	struct stage stage;
	size_t len;
	int used;

	(void)state;
	stage_open(&stage, "127.0.0.1:0", SYSLOG_TCP);
	server_open(&stage);
	stage_begin(&stage);
	assert_int_equal(say(&stage, "one\n\ntwo\n"), 0);
	const char *text = server_read(&stage, 100);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(sscanf(text, "%zu %n", &len, &used), 1);
		assert_memory_equal(text + used, "<131>1 ", 7);
		assert_memory_equal(text + used + len - 6, i ? " - two" : " - one", 6);
		text += (size_t)used + len;
	}
	assert_string_equal(text, "");
	stage_close(&stage);

	stage_open(&stage, "unix", SYSLOG_TCP);
	stage.conf.framing = SYSLOG_FRAMING_NEWLINE;
	server_open(&stage);
	stage_begin(&stage);
	assert_int_equal(say(&stage, "one\ntwo"), 0);
	text = server_read(&stage, 60);
	assert_memory_equal(text, "<131>", 5);
	assert_non_null(strstr(text, ": one\n<131>"));
	assert_non_null(strstr(text, ": two\n"));
	stage_close(&stage);
}

static const struct {
	const char *at;
	int transport;
} ways[] = { { "unix", SYSLOG_UDP }, { "unix", SYSLOG_TCP }, { "127.0.0.1:0", SYSLOG_TCP } };

/* Who is not there costs what he does not get, once the patience is over; and nobody waits for him
 * again. */
static void server_that_is_gone_is_waited_for_once_and_found_again(void **state)
{
	struct stage stage;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
		stage_open(&stage, ways[i].at, ways[i].transport);
		server_open(&stage);
		stage_begin(&stage);
		assert_int_equal(say(&stage, "before"), 0);
		assert_non_null(strstr(server_read(&stage, 30), "before"));
		server_close(&stage);
		assert_int_equal(say(&stage, "one\ntwo"), 2);
		mono_t begun = mono_read();
		for (int n = 0; n < 10; n++)
			assert_int_equal(say(&stage, "one\ntwo"), 2);
		assert_true(mono_diff_ms(mono_read(), begun) < 10 * PATIENCE_MS);
		server_open(&stage);
		while (say(&stage, "again") > 0)
			continue;
		assert_non_null(strstr(server_read(&stage, 30), "again"));
		stage_close(&stage);
	}
}

static void datagrams_to_nobody_are_counted(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, "127.0.0.1:0", SYSLOG_UDP);
	server_open(&stage);
	server_close(&stage);
	stage_begin(&stage);
	uint32_t n_lost = say(&stage, "1\n2\n3\n4\n5\n6\n7\n8\n9\n10");
	assert_in_range(n_lost, 1, 10);
	stage_close(&stage);
}

/* All that is there. */
static size_t read_more(int fd, char *text, size_t room)
{
	size_t n = 0;
	ssize_t got;

	while ((got = recv(fd, text + n, room - n, MSG_DONTWAIT)) > 0)
		n += (size_t)got;
	return n;
}

/* One that reads nothing: what it has taken in part it gets whole once it reads. */
static void stream_goes_on_in_the_middle_of_a_message(void **state)
{
	static char line[SYSLOG_LINE_BYTES + 1], text[4 << 20];
	struct stage stage;
	size_t len, n_messages = 0;
	uint32_t n_lost = 0, n_said = 0;
	int used;

	(void)state;
	stage_open(&stage, "unix", SYSLOG_TCP);
	server_open(&stage);
	stage_begin(&stage);
	memset(line, 'x', sizeof(line) - 1);
	for (; n_lost == 0; n_said++)
		n_lost += say(&stage, line);
	CLEANUP(fd_drop) int fd = accept(stage.server, NULL, NULL);
	size_t n = read_more(fd, text, sizeof(text) - 1);
	n_lost += say(&stage, "last");
	n += read_more(fd, text + n, sizeof(text) - 1 - n);
	for (const char *at = text; *at; at += (size_t)used + len, n_messages++) {
		assert_int_equal(sscanf(at, "%zu %n", &len, &used), 1);
		assert_memory_equal(at + used, "<131>", 5);
	}
	assert_memory_equal(text + n - 4, "last", 4);
	assert_int_equal(n_messages, n_said + 1 - n_lost);
	stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(message_to_an_address_is_of_rfc_5424),
		cmocka_unit_test(loggers_of_this_machine_are_told_no_host),
		cmocka_unit_test(messages_of_a_stream_are_parted_by_length_or_newline),
		cmocka_unit_test(server_that_is_gone_is_waited_for_once_and_found_again),
		cmocka_unit_test(datagrams_to_nobody_are_counted),
		cmocka_unit_test(stream_goes_on_in_the_middle_of_a_message),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
