/* SPDX-License-Identifier: Apache-2.0
 *
 * reload: queues and runs configuration reloads. Keys that need a restart are compared with the
 * startup configuration, so each reload reports them until a restart or until they are reverted.
 *
 * Reading, parsing and comparing run on another thread. Only one attempt is in flight, so the trees
 * that it is compared with do not change meanwhile.
 */
#include "core/process/reload.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/base/crypto.h"
#include "core/base/env.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/conf/common_conf.h"
#include "core/conf/conf_diff.h"
#include "core/conf/conf_json.h"
#include "core/event/thread_pool.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "core/process/process.h"
#include "core/process/upgrade.h"

enum { LOGGED_KEYS_BYTES = 500, MAX_SAID_BYTES = 64 * 1024, NS_PER_USEC = 1000, MAX_WAITING = 16 };

/* One reload or dry run, from the request to the result. */
struct attempt {
	STAILQ_ENTRY(attempt) link;
	char file[PATH_MAX];
	struct buf text;      /* the request body; empty: `file` is read */
	struct conf *conf;    /* owned until the program gets it */
	struct errand errand; /* reads, parses and compares it */
	struct reload *reload;
	bool is_reading; /* the job owns it */
	int read_r;
	bool is_trial;
	bool is_from_afar;         /* a dry run for a client without access to local files */
	struct admin_later *later; /* NULL: no client waits */
	/* Owned; NULL until it is read, or if it is invalid: */
	json_t *tree, *changes;
	json_t *restart; /* the keys that would need a restart */
	/* From reload_end(): */
	int r;
	struct span said;
};

struct reload {
	struct loop *loop;
	const struct reload_program *program;
	void *arg;
	char path[PATH_MAX - sizeof(RELOAD_STAGED)]; /* absolute */
	uint64_t program_stamp;                      /* of the running executable */
	uint8_t salt[SIPHASH_KEY_BYTES];
	const struct conf *first, *running;  /* borrowed from the compiled configurations */
	json_t *first_tree, *tree, *restart; /* owned */
	enum { RELOAD_EARLY, RELOAD_OPEN, RELOAD_STOPPED } phase;
	struct attempt *begun; /* owned; NULL: none */
	STAILQ_HEAD(, attempt) waiting;
	size_t n_waiting;
	struct loop_timer next, look;
	struct quiet quiet;
	struct mailbox mailbox;
	struct errands *reader;
	struct metric_block *metrics;
};

enum { METRIC_TAKEN, METRIC_FAILED, METRIC_LAST, METRIC_RESTART, N_METRICS };
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_TAKEN]   = { "meridian_config_reloads_total",          METRIC_COUNTER, "Counts successful configuration reloads." },
	[METRIC_FAILED]  = { "meridian_config_reloads_failed_total",   METRIC_COUNTER, "Counts configuration reloads that failed." },
	[METRIC_LAST]    = { "meridian_config_last_reload_successful", METRIC_GAUGE,   "Is 0 if the last reload failed and the previous configuration is still in use, otherwise 1." },
	[METRIC_RESTART] = { "meridian_config_restart_needed",         METRIC_GAUGE,   "Reports the number of changed configuration keys that take effect only after a restart or a binary upgrade." },
};
/* clang-format on */

/* ---- comparing ---- */

static bool is_under_any(const char *key, const char *const *patterns)
{
	while (*patterns && !diff_key_is_under(key, *patterns))
		patterns++;
	return *patterns != NULL;
}

static bool is_fixed(const struct reload *reload, const char *key)
{
	static const char *const fixed[] = { "node", "cluster",      "admin", "process",
					     "log",  "state_folder", NULL };
	static const char *const but[] = { "node.capacity.connections",
					   "node.capacity.cpu",
					   "node.capacity.metric",
					   "node.zone",
					   "process.watch",
					   "log.level",
					   NULL };

	return is_under_any(key, reload->program->fixed_keys) ||
	       (is_under_any(key, fixed) && !is_under_any(key, but));
}

static const char *key_of(const json_t *change)
{
	return json_string_value(json_object_get(change, "key"));
}

static json_t *restart_keys(const struct reload *reload, const struct attempt *attempt)
{
	CLEANUP(json_drop) json_t *changes = diff_trees(reload->first_tree, attempt->tree);
	json_t *keys = changes ? json_array() : NULL, *change;
	const char *one_more = NULL;
	size_t i;

	json_array_foreach(changes, i, change)
	{
		if (is_fixed(reload, key_of(change)))
			json_array_append_new(keys, json_string(key_of(change)));
	}
	if (reload->program->fixed_key)
		one_more = reload->program->fixed_key(conf_root(reload->first),
						      conf_root(attempt->conf));
	if (one_more)
		json_array_append_new(keys, json_string(one_more));
	return keys;
}

static int read_conf(const struct reload *reload, struct attempt *attempt)
{
	const struct conf_section *section = reload->program->section;
	void *root;

	if (attempt->text.failed)
		return err_new(-ENOMEM);
	if (attempt->text.len)
		return err_pass(conf_read_text(buf_span(&attempt->text), reload->path, section,
					       &attempt->conf, &root));
	if (small_file_check_plain(attempt->file) < 0) /* a FIFO would block all later reloads */
		return err_new(-ESPIPE);
	return err_pass(conf_read_file(attempt->file, section, &attempt->conf, &root));
}

static int read_and_compare(const struct reload *reload, struct attempt *attempt)
{
	int r = read_conf(reload, attempt);

	if (r < 0 || conf_n_errors(attempt->conf))
		return err_pass(r);
	attempt->tree = conf_tree(attempt->conf, reload->salt);
	if (!attempt->tree)
		return err_new(-ENOMEM);
	attempt->changes = diff_trees(reload->tree, attempt->tree);
	attempt->restart = restart_keys(reload, attempt);
	return attempt->changes && attempt->restart ? 0 : err_new(-ENOMEM);
}

/* ---- watching files ---- */

/* Samples the files, and schedules the next poll. False: process.watch is off. */
static bool look(struct reload *reload)
{
	const struct process_section *process = conf_part(reload->running, &process_section);

	if (!process->watch)
		return false;
	quiet_begin(&reload->quiet);
	quiet_see(&reload->quiet, reload->path);
	if (reload->program->see_files)
		reload->program->see_files(&reload->quiet, reload->arg);
	loop_timer_set(&reload->look, mono_add_ms(loop_now(reload->loop), QUIET_LOOK_MS));
	return true;
}

static void on_look(void *arg)
{
	struct reload *reload = arg;

	if (look(reload) && quiet_has_news(&reload->quiet) && !reload->begun)
		reload_ask(reload);
}

/* ---- reporting the result ---- */

static const char *reload_reason(int r)
{
	if (r == -EBUSY)
		return "a binary upgrade is in progress; try again";
	if (r == -ESPIPE)
		return "it is a directory, pipe or device; a reload needs a regular file";
	if (r == -ECANCELED)
		return "the process is stopping, or has been replaced by a binary upgrade";
	return r > 0 ? "the file has errors" : err_text(r);
}

/* "FILE: 2 errors", which ends a list of errors. */
static bool is_count_line(struct span line, const char *file)
{
	struct span rest = span_from(line, strlen(file));

	return span_starts(line, span_str(file)) && span_starts(rest, SPAN_LIT(": ")) &&
	       rest.len > 2 && isdigit(rest.at[2]);
}

static void log_said(const struct attempt *attempt)
{
	static const char warning[] = ": warning: ";
	struct span rest = attempt->said, line;

	while (span_cut(&rest, '\n', &line)) {
		if (!line.len || (!rest.len && is_count_line(line, attempt->file)))
			continue;
		if (attempt->r != 0 && !memmem(line.at, line.len, warning, strlen(warning)))
			LOG_ERROR("config.wrong", kv_span("at", line));
		else
			LOG_WARN("config.odd", kv_span("at", line));
	}
}

/* Logs only keys, because the log has a wider audience than the file. Several share a line, because
 * lines are rate-limited. */
static void log_changes(const json_t *changes)
{
	struct buf keys;
	json_t *change;
	size_t i;

	buf_init(&keys, 2 * (size_t)LOGGED_KEYS_BYTES + 4);
	json_array_foreach(changes, i, change)
	{
		buf_printf(&keys, " %c%.*s", diff_sign(change), LOGGED_KEYS_BYTES, key_of(change));
		if (keys.len < LOGGED_KEYS_BYTES && i + 1 < json_array_size(changes))
			continue;
		LOG_INFO("config.changed", kv_span("keys", span_trim(buf_span(&keys))));
		buf_empty(&keys);
	}
	buf_fini(&keys);
}

static void note_taken(struct reload *reload, const struct attempt *attempt)
{
	const struct log_section *log = conf_part(attempt->conf, &log_section);
	json_t *key;
	size_t i;

	reload->running = attempt->conf;
	json_decref(reload->tree);
	json_decref(reload->restart);
	reload->tree = json_incref(attempt->tree);
	reload->restart = json_incref(attempt->restart);
	log_set_level((enum log_level)log->level);
	log_changes(attempt->changes);
	json_array_foreach(reload->restart, i, key)
	{
		LOG_WARN("config.restart-needed", kv_str("key", json_string_value(key)));
	}
	LOG_INFO("config.loaded", kv_str("file", reload->path),
		 kv_uint("changes", json_array_size(attempt->changes)));
	metric_add(reload->metrics, METRIC_TAKEN, 1);
	metric_set(reload->metrics, METRIC_LAST, 1);
	metric_set(reload->metrics, METRIC_RESTART, (int64_t)json_array_size(reload->restart));
	process_notify("READY=1\nSTATUS=");
	loop_timer_set(&reload->look, loop_now(reload->loop));
}

static void note_refused(struct reload *reload, const struct attempt *attempt)
{
	LOG_ERROR("config.kept", kv_str("file", attempt->file),
		  kv_str("reason", reload_reason(attempt->r)),
		  kv_str("then", "the previous configuration stays in use"));
	metric_add(reload->metrics, METRIC_FAILED, 1);
	if (strcmp(attempt->file, reload->path) !=
	    0) { /* a staged file; the real one is unaffected */
		process_notify("READY=1");
		return;
	}
	metric_set(reload->metrics, METRIC_LAST, 0);
	process_notify(
		"READY=1\nSTATUS=The last reload failed; the previous configuration is in use");
}

static void say_verdict(struct admin_request *request, void *arg)
{
	const struct attempt *attempt = arg;
	json_t *verdict = json_pack("{s:s, s:b}", "file", attempt->file, "ok", attempt->r == 0);

	json_set_span(verdict, "messages", attempt->said);
	if (attempt->r == 0) {
		json_object_set(verdict, "changes", attempt->changes);
		json_object_set(verdict, "restart_needed", attempt->restart);
	} else {
		json_object_set_new(verdict, "error", json_string(reload_reason(attempt->r)));
		request->status = attempt->r > 0 ? RELOAD_STATUS_WRONG : RELOAD_STATUS_FAILED;
	}
	admin_say(request, verdict);
}

static void attempt_end(struct attempt *attempt)
{
	if (attempt->later)
		admin_answer(TAKE(attempt->later), say_verdict, attempt);
	if (attempt->is_reading) /* on_config_read() frees it */
		return;
	buf_fini(&attempt->text);
	json_decref(attempt->tree);
	json_decref(attempt->changes);
	json_decref(attempt->restart);
	free(attempt);
}

void reload_end(struct reload *reload, int r, struct span said)
{
	struct attempt *attempt = TAKE(reload->begun);

	if (!attempt) /* reload_stop() has ended it */
		return;
	attempt->r = r;
	attempt->said = said;
	if (!attempt->is_trial) {
		log_said(attempt);
		if (r == 0)
			note_taken(reload, attempt);
		else
			note_refused(reload, attempt);
	}
	attempt_end(attempt);
	loop_timer_set(&reload->next, loop_now(reload->loop));
}

/* ---- the queue ---- */

static struct attempt *dequeue(struct reload *reload)
{
	struct attempt *attempt = STAILQ_FIRST(&reload->waiting);

	STAILQ_REMOVE_HEAD(&reload->waiting, link);
	reload->n_waiting--;
	return attempt;
}

static void announce(struct reload *reload)
{
	char state[64];

	snprintf(state, sizeof(state), "RELOADING=1\nMONOTONIC_USEC=%" PRId64,
		 mono_read().ns / NS_PER_USEC);
	process_notify(state);
	if (look(reload))
		quiet_take(&reload->quiet);
}

/* Compiling would open any file that the text names, and errors would quote its contents. */
static void end_unbuilt(struct reload *reload, struct conf *conf)
{
	CLEANUP(buf_fini) struct buf said;

	buf_init(&said, MAX_SAID_BYTES);
	if (conf_n_errors(conf))
		conf_print_errors(conf, &said);
	else
		buf_add_str(&said, "only the syntax was checked; a full check needs the member's "
				   "admin socket\n");
	reload_end(reload, conf_n_errors(conf) > 0, buf_span(&said));
	conf_free(conf);
}

static void run_read(struct errand *errand)
{
	struct attempt *attempt = CONTAINER_OF(errand, struct attempt, errand);

	attempt->read_r = read_and_compare(attempt->reload, attempt);
}

static void on_read(struct mail *mail, bool dropped)
{
	struct attempt *attempt = CONTAINER_OF(mail, struct attempt, errand.mail);
	struct reload *reload = attempt->reload;

	attempt->is_reading = false;
	if (dropped || reload->phase == RELOAD_STOPPED) {
		conf_free(attempt->conf);
		attempt_end(attempt);
	} else if (attempt->read_r < 0) {
		conf_free(TAKE(attempt->conf));
		reload_end(reload, attempt->read_r, SPAN_NONE);
	} else if (attempt->is_from_afar) {
		end_unbuilt(reload, attempt->conf);
	} else {
		reload->program->begin(attempt->conf, attempt->is_trial, reload->arg);
	}
}

static void begin_next(void *arg)
{
	struct reload *reload = arg;

	if (reload->phase != RELOAD_OPEN || reload->begun || !reload->n_waiting)
		return;
	struct attempt *attempt = reload->begun = dequeue(reload);
	if (!attempt->is_trial)
		announce(reload);
	attempt->errand = (struct errand){ .run = run_read, .mail = { .fn = on_read } };
	attempt->reload = reload;
	int r = errands_send(reload->reader, &attempt->errand);
	attempt->is_reading = r == 0;
	if (r < 0)
		reload_end(reload, r, SPAN_NONE);
}

/* Queues a reload of the file's path plus `suffix`, for a later iteration. NULL: out of memory. */
static struct attempt *reload_enqueue(struct reload *reload, const char *suffix)
{
	struct attempt *attempt = calloc(1, sizeof(*attempt));

	if (!attempt)
		return NULL;
	snprintf(attempt->file, sizeof(attempt->file), "%s%s", reload->path, suffix);
	STAILQ_INSERT_TAIL(&reload->waiting, attempt, link);
	reload->n_waiting++;
	loop_timer_set(&reload->next, loop_now(reload->loop));
	return attempt;
}

void reload_ask(struct reload *reload)
{
	const struct attempt *attempt;

	STAILQ_FOREACH (attempt, &reload->waiting, link)
		if (!attempt->later) /* it will read the current file anyway */
			return;
	if (reload->phase != RELOAD_STOPPED && !reload_enqueue(reload, ""))
		LOG_ERROR("config.kept", kv_str("file", reload->path), kv_err(-ENOMEM));
	begin_next(reload);
}

/* ---- admin routes ---- */

/* Even reading needs write permission, and other members have no access. A configuration in a
 * request is only checked: a reload always reads this host's disk. */

static void on_config(struct admin_request *request, void *arg)
{
	const struct reload *reload = arg;

	if (!request->caller.may_change) {
		admin_fail(request, 403,
			   "reading the configuration needs write permission: use the admin "
			   "socket, a token or a client certificate");
		return;
	}
	admin_say(request, json_pack("{s:s, s:I, s:I, s:I, s:O, s:O*}", "file", reload->path,
				     "file_stamp", (json_int_t)hash_file_stamp(reload->path, 0),
				     "program_stamp", (json_int_t)reload->program_stamp,
				     "watchdog_usec", (json_int_t)env_number("WATCHDOG_USEC"),
				     "restart_needed", reload->restart, "config",
				     admin_query(request, "brief") ? NULL : reload->tree));
}

/* NULL: an error response has been written. */
static struct attempt *attempt_for(struct reload *reload, struct admin_request *request,
				   const char *suffix, bool is_trial)
{
	if (reload->phase == RELOAD_STOPPED || reload->n_waiting >= MAX_WAITING) {
		admin_fail(request, 503,
			   reload->n_waiting ? "too many reloads are queued; try again"
					     : reload_reason(-ECANCELED));
		return NULL;
	}
	struct attempt *attempt = reload_enqueue(reload, suffix);
	if (attempt) {
		attempt->later = admin_later(request);
		attempt->is_trial = is_trial || !attempt->later;
	}
	if (attempt && attempt->later)
		return attempt;
	admin_say(request, NULL);
	return NULL;
}

static void on_check(struct admin_request *request, void *arg)
{
	struct reload *reload = arg;
	struct attempt *attempt;

	request->is_routine = true;
	attempt = attempt_for(reload, request, "", true);
	if (!attempt || !request->body.len)
		return;
	buf_init(&attempt->text, request->body.len);
	buf_add(&attempt->text, request->body);
	attempt->is_from_afar = !request->caller.is_at_socket;
}

static void on_apply(struct admin_request *request, void *arg)
{
	if (request->body.len)
		admin_fail(request, 400,
			   "a reload does not accept a configuration in the request; edit the "
			   "member's file");
	else
		(void)attempt_for(arg, request, admin_query(request, "staged") ? RELOAD_STAGED : "",
				  false);
}

int reload_pages(struct reload *reload, struct admin *admin)
{
	int r = admin_page(admin, "/config", ADMIN_GET, on_config, reload,
			   "the running configuration, with secrets hidden");

	if (r == 0)
		r = admin_page(admin, "/config/check", ADMIN_POST, on_check, reload,
			       "the changes that a reload would make, from the request body or the "
			       "member's file");
	if (r == 0)
		r = admin_page(
			admin, "/config/apply", ADMIN_POST, on_apply, reload,
			"reloads and returns the result; ?staged=1: from FILE" RELOAD_STAGED);
	return err_pass(r);
}

/* ---- setup and teardown ---- */

/* Symbolic links are not resolved, because their targets may change. */
static void path_set(struct reload *reload, const char *path)
{
	CLEANUP(free_drop) char *folder = path[0] == '/' ? NULL : getcwd(NULL, 0);

	snprintf(reload->path, sizeof(reload->path), "%s%s%s", folder ? folder : "",
		 folder ? "/" : "", path);
}

int reload_new(struct loop *loop, const struct reload_program *program, const char *path,
	       const struct conf *first, void *arg, struct reload **ret_reload)
{
	struct reload *reload = calloc(1, sizeof(*reload));

	if (!reload)
		return err_new(-ENOMEM);
	reload->loop = loop;
	reload->program = program;
	reload->arg = arg;
	reload->first = reload->running = first;
	reload->program_stamp = renew_program_stamp();
	path_set(reload, path);
	STAILQ_INIT(&reload->waiting);
	loop_timer_init(&reload->next, loop, begin_next, reload);
	loop_timer_init(&reload->look, loop, on_look, reload);
	quiet_init(&reload->quiet);
	reload->mailbox.fd = -1;
	int r = mailbox_open(&reload->mailbox, loop);
	if (r == 0)
		r = errands_new(&reload->mailbox, &reload->reader);
	if (r == 0)
		r = crypto_random(reload->salt, sizeof(reload->salt));
	if (r == 0)
		r = metric_block_new(metric_defs, N_METRICS, NULL, &reload->metrics);
	reload->first_tree = conf_tree(first, reload->salt);
	reload->tree = json_incref(reload->first_tree);
	reload->restart = json_array();
	if (r < 0 || !reload->tree || !reload->restart) {
		reload_free(reload);
		return r < 0 ? err_pass(r) : err_new(-ENOMEM);
	}
	metric_set(reload->metrics, METRIC_LAST, 1);
	if (look(reload))
		quiet_take(&reload->quiet);
	*ret_reload = reload;
	return 0;
}

void reload_start(struct reload *reload)
{
	reload->phase = RELOAD_OPEN;
	loop_timer_set(&reload->next, loop_now(reload->loop));
}

static void cancel(struct attempt *attempt)
{
	attempt->r = -ECANCELED;
	attempt_end(attempt);
}

void reload_stop(struct reload *reload)
{
	reload->phase = RELOAD_STOPPED;
	loop_timer_stop(&reload->next);
	loop_timer_stop(&reload->look);
	if (reload->begun)
		cancel(TAKE(reload->begun));
	while (reload->n_waiting)
		cancel(dequeue(reload));
}

void reload_free(struct reload *reload)
{
	if (!reload)
		return;
	reload_stop(reload);
	errands_free(reload->reader);
	if (reload->mailbox.fd >= 0)
		mailbox_close(&reload->mailbox);
	quiet_fini(&reload->quiet);
	metric_block_free(reload->metrics);
	json_decref(reload->first_tree);
	json_decref(reload->tree);
	json_decref(reload->restart);
	free(reload);
}
