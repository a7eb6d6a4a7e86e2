/* SPDX-License-Identifier: Apache-2.0
 *
 * reload_command: requests a reload at the admin socket, or starts a successor. It forks twice,
 * so that the successor is the supervisor's child before it sends MAINPID.
 */
#include "core/process/reload_command.h"

#include <stdio.h>
#include <sys/wait.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json.h"
#include "core/conf/common_conf.h"
#include "core/net/http_client.h"
#include "core/process/config_reload.h"

#define SELF_EXE "/proc/self/exe"

enum { MAX_TEXT_BYTES = 32 << 20, NUMBER_BYTES = 24 };

uint64_t upgrade_exe_version(void)
{
	return hash_file_stamp(SELF_EXE, 0);
}

/* ---- requests to the running process ---- */

struct daemon_reply {
	struct loop *loop;
	long status;
	json_t *json; /* owned */
};

static void daemon_reply_drop(struct daemon_reply *reply)
{
	json_decref(reply->json);
	loop_free(reply->loop);
}

static void on_daemon_reply(const struct http_call_response *response, void *arg)
{
	struct daemon_reply *reply = arg;
	char why[160];

	if (response->r == 0) {
		reply->status = response->status;
		reply->json = json_from(response->body, MAX_TEXT_BYTES, why, sizeof(why));
	}
	loop_stop(reply->loop);
}

/* Returns false, after printing the error, unless the status is 200. */
static bool request_daemon(const char *socket, const char *method, const char *url,
			   struct daemon_reply *reply)
{
	const struct http_call_request request = { .url = url,
						   .method = method,
						   .unix_socket = socket,
						   .timeout_ms = RELOAD_TIMEOUT_MS,
						   .max_body_bytes = MAX_TEXT_BYTES };
	struct http_client *fetcher = NULL;
	struct http_call *fetch;
	const char *messages = "",
		   *error = "no response; check that the process runs and uses this admin.socket";

	if (loop_new("renew", &reply->loop) == 0 && http_client_new(reply->loop, &fetcher) == 0 &&
	    http_call_start(fetcher, &request, on_daemon_reply, reply, &fetch) == 0)
		(void)loop_run(reply->loop);
	http_client_free(fetcher);
	json_unpack(reply->json, "{s?s, s?s}", "messages", &messages, "error", &error);
	fputs(messages, stderr);
	if (reply->status != 200)
		fprintf(stderr, "not reloaded: %s: %s\n", socket, error);
	return reply->status == 200;
}

/* ---- starting a successor ---- */

static _Noreturn void exec_successor(const char *path, int ready_fd, json_int_t watchdog_usec)
{
	char program[PATH_MAX], fd[NUMBER_BYTES], usec[NUMBER_BYTES];

	if (fork() != 0)
		_exit(0);
	setsid();
	snprintf(fd, sizeof(fd), "%d", ready_fd);
	snprintf(usec, sizeof(usec), "%lld", watchdog_usec);
	setenv("WATCHDOG_USEC", usec, true); /* systemd sets it only for the first process */
	unsetenv("WATCHDOG_PID");
	if (realpath(SELF_EXE, program))
		execl(program, program, "--ready-fd", fd, path, (char *)NULL);
	fprintf(stderr, "cannot start the new process for %s: %s\n", path, err_text(-errno));
	_exit(PROCESS_EXIT_FAILED);
}

static bool spawn_successor(const char *path, json_int_t watchdog_usec)
{
	int ends[2];
	char line[NUMBER_BYTES];

	if (pipe(ends) < 0)
		return false;
	pid_t child = fork();
	if (child == 0) {
		close(ends[0]);
		exec_successor(path, ends[1], watchdog_usec);
	}
	close(ends[1]);
	if (child > 0)
		waitpid(child, NULL, 0);
	bool serves = read(ends[0], line, sizeof(line)) > 0;
	close(ends[0]);
	return serves;
}

static enum process_exit upgrade_fail(const char *path, const char *text)
{
	fprintf(stderr, "%s: %s\n", path, text);
	return PROCESS_EXIT_FAILED;
}

static json_int_t reply_integer(const struct daemon_reply *reply, const char *key)
{
	return json_integer_value(json_object_get(reply->json, key));
}

static enum process_exit upgrade_running_process(const struct conf *conf, const char *path)
{
	const struct admin_section *admin = conf_section_get(conf, &admin_section);
	const struct process_section *process = conf_section_get(conf, &process_section);
	CLEANUP(daemon_reply_drop) struct daemon_reply running = { 0 };
	CLEANUP(daemon_reply_drop) struct daemon_reply applied = { 0 };

	if (!admin->socket)
		return upgrade_fail(path, "--reload needs admin.socket; SIGHUP reloads without it");
	if (!request_daemon(admin->socket, "GET", "http://localhost/config?brief=1", &running))
		return PROCESS_EXIT_FAILED;
	if ((uint64_t)reply_integer(&running, "file_stamp") != hash_file_stamp(path, 0))
		return upgrade_fail(path,
				    "the process at admin.socket uses another configuration file");
	if ((uint64_t)reply_integer(&running, "program_stamp") == upgrade_exe_version()) {
		if (!request_daemon(admin->socket, "POST", "http://localhost/config/apply",
				    &applied))
			return applied.status == RELOAD_STATUS_INVALID ? PROCESS_EXIT_CONFIG
								       : PROCESS_EXIT_FAILED;
		if (json_array_size(json_object_get(applied.json, "restart_needed")) == 0)
			return PROCESS_EXIT_OK;
	}
	if (!process->upgrade_socket)
		return upgrade_fail(path,
				    "the change needs a new process, and process.upgrade_socket is "
				    "not set; restart the process");
	if (!spawn_successor(path, reply_integer(&running, "watchdog_usec")))
		return upgrade_fail(path,
				    "the new process did not start (see its log); the old process "
				    "keeps running");
	return PROCESS_EXIT_OK;
}

static enum process_exit print_config_errors(const struct conf *conf)
{
	struct buf errors;

	buf_init(&errors, MAX_TEXT_BYTES);
	conf_print_errors(conf, &errors);
	fprintf(stderr, "%.*s", SPAN_FMT(buf_span(&errors)));
	buf_fini(&errors);
	return PROCESS_EXIT_CONFIG;
}

enum process_exit upgrade_or_reload(const struct conf_section *section, const char *path)
{
	struct conf *conf;
	void *root;
	int r = conf_read_file(path, section, &conf, &root);

	if (r < 0)
		return upgrade_fail(path, err_text(r));
	/* An invalid file is also sent to the daemon if possible, because alerts use its metrics.
	 */
	const struct admin_section *admin = conf_section_get(conf, &admin_section);
	enum process_exit status = conf_n_errors(conf) && !admin->socket
					   ? print_config_errors(conf)
					   : upgrade_running_process(conf, path);
	conf_free(conf);
	return status;
}
