/* SPDX-License-Identifier: Apache-2.0
 *
 * config: `meridianctl config` shows, checks, diffs and applies a member's configuration. The
 * member validates the file, but meridianctl writes it, with the operator's privileges. A daemon
 * that could write what root reads at its next start could become root.
 */
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "core/admin/admin.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/conf/conf_diff.h"
#include "core/conf/conf_text.h"
#include "core/process/reload.h"
#include "ctl/lib/command.h"

enum { MAX_FILE_BYTES = 8 << 20 };

struct given {
	const char *path; /* the operator's file; NULL: the member's own */
	struct buf text;
};

static bool is_for_gtm(const struct given *given)
{
	return conf_text_has_key(buf_span(&given->text), "dns");
}

static void print_change(struct buf *out, const json_t *change)
{
	json_t *from = json_object_get(change, "from"), *to = json_object_get(change, "to");

	buf_printf(out, "%c %s%s: ", diff_sign(change), string_at(change, "key"),
		   json_object_get(change, "order") ? " (order)" : "");
	conf_text_print(out, from ? from : to, true);
	if (from && to && !out->failed) {
		out->len--;
		buf_add_str(out, " -> ");
		conf_text_print(out, to, true);
	}
}

static void print_restart(struct buf *out, const char *mark, const json_t *answer)
{
	const json_t *keys = json_object_get(answer, "restart_needed");

	for (size_t i = 0; i < json_array_size(keys); i++) {
		buf_printf(out, "%s needs a restart or a binary upgrade: ", mark);
		conf_text_print(out, json_array_get(keys, i), true);
	}
}

/* Error locations get the operator's path in place of the member's. */
static void print_messages(struct buf *err, const json_t *verdict, const struct given *given)
{
	struct span rest = span_str(string_at(verdict, "messages")), line;
	struct span file = span_str(string_at(verdict, "file"));

	while (span_cut(&rest, '\n', &line)) {
		if (given->path && span_starts(line, file))
			buf_printf(err, "%s%.*s\n", given->path,
				   SPAN_FMT(span_from(line, file.len)));
		else if (line.len)
			buf_printf(err, "%.*s\n", SPAN_FMT(line));
	}
}

/* Submits a configuration to the member. If `ret_differs` is set, also prints the changes. */
static int attempt(struct ctl *ctl, struct ask ask, const struct given *given, bool *ret_differs)
{
	struct ask_answer answer;

	if (ask.body.len > ADMIN_MAX_BODY_BYTES &&
	    !span_starts(span_str(ask_address(&ctl->door)), SPAN_LIT("unix:"))) {
		buf_printf(&ctl->err,
			   "%s has %zu bytes, over the limit of %d MiB for an admin port; use the "
			   "member's unix socket, which takes %d MiB\n",
			   given->path, ask.body.len, ADMIN_MAX_BODY_BYTES >> 20,
			   ADMIN_MAX_SOCKET_BODY_BYTES >> 20);
		return COMMAND_CONFIG;
	}
	ask.method = "POST";
	ask.timeout_ms = RELOAD_PATIENCE_MS;
	ctl->ask(&ctl->door, &ask, &answer);
	CLEANUP(json_drop) json_t *verdict = answer.json;
	const json_t *changes = json_object_get(verdict, "changes");
	if (ctl->as_json && verdict) {
		command_print_json(ctl, verdict);
	} else if (json_object_get(verdict, "messages")) {
		print_messages(&ctl->err, verdict, given);
		for (size_t i = 0; ret_differs && i < json_array_size(changes); i++)
			print_change(&ctl->out, json_array_get(changes, i));
		print_restart(&ctl->out, "!", verdict);
	}
	if (ret_differs)
		*ret_differs = json_array_size(changes) > 0;
	if (answer.status == RELOAD_STATUS_WRONG)
		return COMMAND_CONFIG;
	return answer.r < 0 ? command_refused(ctl, &ask, &answer) : COMMAND_OK;
}

static int print_config(struct buf *out, const json_t *root)
{
	if (!json_object_get(root, "config"))
		return -ENOENT;
	buf_printf(out, "# %s, as last loaded\n", string_at(root, "file"));
	print_restart(out, "#", root);
	conf_text_print(out, json_object_get(root, "config"), false);
	return 0;
}

static int show(struct ctl *ctl, const struct given *given)
{
	static const struct command_view view = { print_config,
						  "the response contains no configuration" };

	return given->path ? command_usage(ctl)
			   : command_show(ctl, &(struct ask){ .path = "/config" }, &view);
}

static int start(const char *program, const char *path, int err_fd, pid_t *ret_pid)
{
	CLEANUP(free_drop) char *own = realpath("/proc/self/exe", NULL);
	char beside[SMALL_FILE_PATH_MAX];
	posix_spawn_file_actions_t actions;

	if (own && small_file_path(dirname(own), program, beside) == 0 && access(beside, X_OK) == 0)
		program = beside;
	const union {
		const char *given[5];
		char *taken[5]; /* posix_spawnp() does not write to it */
	} words = { { program, "--check", "--", path, NULL } };
	posix_spawn_file_actions_init(&actions);
	int r = -posix_spawn_file_actions_adddup2(&actions, err_fd, STDERR_FILENO);
	if (r == 0)
		r = -posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null",
						      O_WRONLY, 0);
	if (r == 0)
		r = -posix_spawnp(ret_pid, program, &actions, NULL, words.taken, environ);
	posix_spawn_file_actions_destroy(&actions);
	return r < 0 ? err_new(r) : 0;
}

/* Runs `program --check path`, from meridianctl's directory or else from PATH. Returns its exit
 * status, and appends its standard error to `output`. Errors: -ENOENT and other spawn errors.
 * meridianctl thus links neither daemon, and cannot disagree with them. */
static int config_check(const char *program, const char *path, struct buf *said)
{
	char piece[4096];
	int ends[2], status;
	pid_t pid = 0;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return err_new(-errno);
	int r = start(program, path, ends[1], &pid);
	close(ends[1]);
	for (ssize_t n; (n = read(ends[0], piece, sizeof(piece))) > 0;)
		buf_add(said, span_of(piece, (size_t)n));
	close(ends[0]);
	if (r < 0)
		return err_pass(r);
	return waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status)
								    : EXIT_FAILURE;
}

static int check_here(struct ctl *ctl, const struct given *given)
{
	const char *program = is_for_gtm(given) ? "meridian-gtm" : "meridian-edge";
	int status = config_check(program, given->path, &ctl->err);

	if (status < 0)
		return command_fail(ctl, COMMAND_FAILED, "cannot run %s to check the file: %s",
				    program, err_text(status));
	if (ctl->as_json) {
		CLEANUP(json_drop) json_t *verdict = json_pack("{s:b}", "ok", status == 0);
		json_set_span(verdict, "file", span_str(given->path));
		json_set_span(verdict, "messages", buf_span(&ctl->err));
		buf_empty(&ctl->err);
		command_print_json(ctl, verdict);
	}
	return status == COMMAND_OK || status == COMMAND_CONFIG ? status : COMMAND_FAILED;
}

static int check(struct ctl *ctl, const struct given *given)
{
	int status = given->path
			     ? check_here(ctl, given)
			     : attempt(ctl, (struct ask){ .path = "/config/check" }, given, NULL);

	if (status == COMMAND_OK && !ctl->as_json)
		buf_printf(&ctl->out, "%s is valid\n",
			   given->path ? given->path : "the member's configuration file");
	return status;
}

static int diff(struct ctl *ctl, const struct given *given)
{
	const struct ask ask = { .path = "/config/check", .body = buf_span(&given->text) };
	bool differs;
	int status = attempt(ctl, ask, given, &differs);

	return status == COMMAND_OK && differs ? COMMAND_NO : status;
}

static int reload_by(struct ctl *ctl, const char *page, const struct given *given)
{
	bool differs;

	return attempt(ctl, (struct ask){ .path = page }, given, &differs);
}

/* The staged file gets the owner and mode of the file that it will replace. */
static int stage(const char *staged, const struct given *given, const struct stat *like)
{
	int r = small_file_create(staged, buf_span(&given->text), like->st_mode & ACCESSPERMS);

	if (r == 0 && lchown(staged, like->st_uid, like->st_gid) < 0) {
		r = err_new(-errno);
		(void)unlink(staged);
	}
	return err_pass(r);
}

static int replace(struct ctl *ctl, const char *file, const struct given *given)
{
	char staged[PATH_MAX];
	struct stat old;

	if (lstat(file, &old) < 0 || !S_ISREG(old.st_mode))
		return command_fail(ctl, COMMAND_FAILED,
				    "%s is a symbolic link or is missing; install the new file "
				    "there, then run `config apply` without a file",
				    file);
	snprintf(staged, sizeof(staged), "%s" RELOAD_STAGED, file);
	int r = stage(staged, given, &old);
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED, "%s: %s", staged,
				    r == -EEXIST ? "another `config apply` is running; if it was "
						   "interrupted, remove this file"
						 : err_text(r));
	int status = reload_by(ctl, "/config/apply?staged=1", given);
	if (status != COMMAND_OK)
		(void)unlink(staged);
	else if (rename(staged, file) < 0)
		return command_fail(
			ctl, COMMAND_FAILED,
			"the member loaded %s, but renaming it to %s failed: %s; copy it there",
			staged, file, err_text(-errno));
	if (status == COMMAND_UNREACHABLE)
		return command_fail(ctl, status,
				    "%s is unchanged, but the member may have loaded the new "
				    "configuration; check with `config diff`",
				    file);
	return status;
}

/* Blocks signals, because the member reloads even if meridianctl dies. Ctrl-C or a hangup would
 * leave it with one configuration in use and another in its file. */
static int replace_undisturbed(struct ctl *ctl, const char *file, const struct given *given)
{
	sigset_t held, before;

	sigemptyset(&held);
	sigaddset(&held, SIGINT);
	sigaddset(&held, SIGTERM);
	sigaddset(&held, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &held, &before);
	int status = replace(ctl, file, given);
	command_flush(ctl);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return status;
}

/* The member supplies this path, and meridianctl may be running as root. */
static bool is_of_a_member(const char *file)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, COMMAND_MAX_OUTPUT_BYTES);
	return small_file_check_plain(file) == 0 && small_file_read(file, &text) == 0 &&
	       conf_text_has_key(buf_span(&text), "node");
}

static int apply_given(struct ctl *ctl, const struct given *given)
{
	CLEANUP(json_drop) json_t *running = NULL;
	int status = command_ask(ctl, &(struct ask){ .path = "/config?brief=1" }, &running);

	if (status != COMMAND_OK)
		return status;
	const char *file = string_at(running, "file");
	uint64_t stamp = (uint64_t)number_at(running, "file_stamp");
	if (stamp == hash_file_stamp(given->path, 0))
		return reload_by(ctl, "/config/apply", given);
	if (stamp != hash_file_stamp(file, 0))
		return command_fail(ctl, COMMAND_FAILED,
				    "the member's file %s is not accessible from here; install the "
				    "new file there, then run `config apply` without a file",
				    file);
	if (!is_of_a_member(file))
		return command_fail(ctl, COMMAND_FAILED,
				    "the member reports its file as %s, which does not look like a "
				    "Meridian configuration; if it is one, install the new file "
				    "there, then run `config apply` without a file",
				    file);
	return replace_undisturbed(ctl, file, given);
}

static int apply(struct ctl *ctl, const struct given *given)
{
	int status = given->path ? apply_given(ctl, given) : reload_by(ctl, "/config/apply", given);

	if (status == COMMAND_CONFIG)
		return command_fail(
			ctl, status,
			"the configuration is invalid; the previous configuration stays in use");
	if (status == COMMAND_OK && !ctl->as_json)
		buf_add_str(&ctl->out, "applied\n");
	return status;
}

typedef int (*verb_fn)(struct ctl *ctl, const struct given *given);

static int run_with(struct ctl *ctl, verb_fn verb, const char *path)
{
	struct given given = { .path = path };
	int status;

	buf_init(&given.text, MAX_FILE_BYTES);
	int r = path ? small_file_read(path, &given.text) : 0;
	if (path && r == 0)
		command_prefer(ctl, is_for_gtm(&given) ? LOCAL_GTM : LOCAL_EDGE);
	if (r == -EFBIG)
		status = command_fail(ctl, COMMAND_CONFIG, "%s is larger than the limit of %d MiB",
				      path, MAX_FILE_BYTES >> 20);
	else if (path && (r < 0 || given.text.len == 0))
		status = command_fail(ctl, COMMAND_CONFIG, "%s: %s", path,
				      r < 0 ? err_text(r) : "the file is empty");
	else
		status = verb(ctl, &given);
	buf_fini(&given.text);
	return status;
}

static int run(struct ctl *ctl, int argc, char **argv)
{
	static const struct {
		const char *word;
		verb_fn fn;
	} verbs[] = { { "show", show }, { "check", check }, { "diff", diff }, { "apply", apply } };
	int status = command_options(ctl, command_no_options, &argc, argv);

	if (status != COMMAND_OK)
		return status;
	for (size_t i = 0; (argc == 2 || argc == 3) && i < ARRAY_LEN(verbs); i++)
		if (strcmp(argv[1], verbs[i].word) == 0)
			return run_with(ctl, verbs[i].fn, argc == 3 ? argv[2] : NULL);
	return command_usage(ctl);
}

/* clang-format off */
const struct command command_config = {
	.name = "config",
	.summary = "show, check, compare or apply a member's configuration",
	.forms = COMMAND_FORMS(
		{ "show",
		  "Prints the running configuration, without secrets." },
		{ "check [FILE]",
		  "Reports every error in FILE; no daemon has to be running. Without FILE, the member "
		  "checks its own file." },
		{ "diff [FILE]",
		  "Shows what FILE, or the member's own file, would change, and which changes need a "
		  "restart. Exits with 2 if anything differs." },
		{ "apply [FILE]",
		  "Reloads the configuration and waits for the result. With FILE, which works only on "
		  "the member's host, FILE replaces the member's file once the member has accepted it." }),
	.local = LOCAL_NO_GUESS,
	.run = run,
};
/* clang-format on */
