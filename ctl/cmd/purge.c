/* SPDX-License-Identifier: Apache-2.0
 *
 * purge: `meridianctl purge` removes cached responses on all edges, or marks them stale. One edge
 * broadcasts the purge. --wait polls that edge until all have confirmed or the timeout expires.
 */
#include "ctl/lib/command.h"

#include <stdio.h>
#include <time.h>

#include "core/base/clock.h"

enum { POLL_MS = 100, EDGE_RETRIES = 2 };

struct purge_args {
	const char *url, *prefix, *tag, *source, *number;
	bool all, soft, here, wait;
};

static unsigned n_selectors(const struct purge_args *args)
{
	return (args->url != NULL) + (args->prefix != NULL) + (args->tag != NULL) + args->all;
}

static void build_purge_path(const struct purge_args *args, struct buf *path)
{
	buf_add_str(path, "/purge");
	path_add(path, "url", args->url);
	path_add(path, "prefix", args->prefix);
	path_add(path, "tag", args->tag);
	path_add(path, "all", args->all ? "1" : NULL);
	path_add(path, "soft", args->soft ? "1" : NULL);
	path_add(path, "source", args->source);
	path_add(path, "number", args->number);
	path_add(path, "here", args->here ? "1" : NULL);
}

static const char *purge_outcome_text(const struct purge_args *args, const json_t *answer)
{
	if (flag_at(answer, "known"))
		return "skipped: this purge number was already applied";
	if (number_at(answer, "records") == 0)
		return "nothing to purge: no cache store can hold a matching response";
	return args->soft ? "marked stale" : "purged";
}

/* A row of the response is one edge, or `count` edges whose names the member does not know. */
static size_t n_edges_in(const json_t *row)
{
	const json_t *count = json_object_get(row, "count");

	return count ? (size_t)json_integer_value(count) : 1;
}

struct purge_progress {
	size_t n, n_confirmed;
	bool is_complete;
};

static struct purge_progress count_confirmed(const json_t *answer)
{
	struct purge_progress progress = { .is_complete = true };

	JSON_EACH (row, json_object_get(answer, "edges")) {
		bool confirmed = flag_at(row, "confirmed");

		progress.n += n_edges_in(row);
		progress.n_confirmed += confirmed ? n_edges_in(row) : 0;
		progress.is_complete &= confirmed;
	}
	return progress;
}

static void print_unconfirmed(struct buf *out, const json_t *answer)
{
	const json_t *edges = json_object_get(answer, "edges");
	const char *before = "; not confirmed: ";

	JSON_EACH (edge, edges) {
		const char *name = json_string_value(json_object_get(edge, "name"));
		const char *region = json_string_value(json_object_get(edge, "region"));
		const char *state = json_string_value(json_object_get(edge, "state"));

		if (flag_at(edge, "confirmed") || !name || !region || !state)
			continue;
		buf_add_str(out, before);
		if (n_edges_in(edge) > 1)
			buf_printf(out, "%zu ", n_edges_in(edge));
		buf_printf(out, "%s (%s, %s)", name, region, state);
		before = ", ";
	}
}

/* Polls until all edges have confirmed or the timeout expires. Updates `answer` in place. */
static int wait_for_purge(struct ctl *ctl, json_t *answer)
{
	const struct timespec pause = { .tv_nsec = POLL_MS * NS_PER_MS };
	mono_t until = mono_add_ms(mono_read(), ctl->wait_ms);
	char path[64];

	snprintf(path, sizeof(path), "/purge?number=%lld", number_at(answer, "number"));
	while (!count_confirmed(answer).is_complete) {
		CLEANUP(json_drop) json_t *next = NULL;

		nanosleep(&pause, NULL);
		int status = command_send(ctl, &(struct api_request){ .path = path }, &next);
		if (status != COMMAND_OK)
			return status;
		json_object_update(answer, next);
		if (!mono_before(mono_read(), until))
			break;
	}
	return count_confirmed(answer).is_complete ? COMMAND_OK : COMMAND_FAILED;
}

static void print_purge_outcome(struct ctl *ctl, const struct purge_args *args,
				const json_t *answer)
{
	const struct purge_progress progress = count_confirmed(answer);
	size_t n = progress.n;

	buf_printf(&ctl->out, "%s: %s", api_address(&ctl->api), purge_outcome_text(args, answer));
	if (n > 0 && args->wait) {
		buf_printf(&ctl->out, "; confirmed %zu/%zu", progress.n_confirmed, n);
		print_unconfirmed(&ctl->out, answer);
	} else if (n != json_array_size(json_object_get(answer, "edges"))) {
		buf_add_str(&ctl->out, "; sent to the edges of all regions");
	} else if (n > 1) {
		buf_printf(&ctl->out, "; sent to %zu other edge%s", n - 1, n > 2 ? "s" : "");
	}
	buf_add_byte(&ctl->out, '\n');
}

/* An operator key lets a GTM forward the purge. Its number is valid only on the edge that issued
 * it, and a purge of one edge must not go to an arbitrary one. */
static int select_purge_edge(struct ctl *ctl, const struct purge_args *args)
{
	bool is_for_one = args->here || args->source;
	CLEANUP(json_drop) json_t *answer = NULL;
	char edge[VIEW_NAME_MAX];
	bool is_resolved = false;

	if (!ctl->api.signer || ctl->api.at)
		return COMMAND_OK;
	int status = command_send(ctl, &(struct api_request){ .path = COMMAND_NAME_PATH }, &answer);
	const char *connected = string_at(answer, "member");
	if (status != COMMAND_OK)
		return status;
	if (!certificate_name_ok(span_str(connected))) /* a standalone edge */
		return COMMAND_OK;
	/* By the time a request has timed out, the GTM suspects that edge and prefers another. */
	for (unsigned i = 0; !is_resolved && i <= EDGE_RETRIES; i++)
		is_resolved = command_resolve(ctl, "@edge", edge);
	if (!is_resolved)
		return command_fail(ctl, COMMAND_UNREACHABLE,
				    "nothing was purged: no edge answered %s; check "
				    "`meridianctl status`, or select an edge with --at",
				    connected);
	if (!is_for_one)
		command_pin(ctl, edge);
	else if (strcmp(edge, connected) != 0)
		return command_fail(ctl, COMMAND_USAGE,
				    "--here and --source purge one edge, but the connected member "
				    "is a GTM; select the edge with --at");
	return COMMAND_OK;
}

static void suggest_forget(struct ctl *ctl, const json_t *answer)
{
	CLEANUP(buf_fini) struct buf names;

	buf_init(&names, COMMAND_MAX_OUTPUT_BYTES);
	JSON_EACH (edge, json_object_get(answer, "edges")) {
		if (!flag_at(edge, "confirmed") && has_text(edge, "state", "dead"))
			buf_printf(&names, " %s", string_at(edge, "name"));
	}
	if (names.len)
		command_warn(ctl,
			     "if a dead edge will not return, remove it: meridianctl forget%.*s",
			     SPAN_FMT(buf_span(&names)));
}

static int send_purge(struct ctl *ctl, const struct purge_args *args)
{
	CLEANUP(json_drop) json_t *answer = NULL;
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	build_purge_path(args, &path);
	int status = command_send(
		ctl,
		&(struct api_request){ .path = buf_text(&path), .method = "POST", .at = "@edge" },
		&answer);
	if (status != COMMAND_OK)
		return status;
	if (args->wait)
		status = wait_for_purge(ctl, answer);
	if (ctl->as_json)
		command_print_json(ctl, answer);
	else
		print_purge_outcome(ctl, args, answer);
	if (status == COMMAND_FAILED && !ctl->as_json)
		suggest_forget(ctl, answer);
	return status;
}

/* command_options() keeps only the last value of an option. */
static unsigned n_subject_options(int argc, char **argv)
{
	unsigned n = 0;

	for (int i = 1; i < argc; i++) {
		struct span word = span_str(argv[i]), name = span_first(word, span_find(word, '='));
		n += span_eq(name, SPAN_LIT("--tag")) || span_eq(name, SPAN_LIT("--prefix"));
	}
	return n;
}

static int cmd_purge(struct ctl *ctl, int argc, char **argv)
{
	struct purge_args args = { .url = NULL };
	const struct command_option options[] = {
		{ "prefix", &args.prefix, NULL },
		{ "tag", &args.tag, NULL },
		{ "all", NULL, &args.all },
		{ "soft", NULL, &args.soft },
		{ "source", &args.source, NULL },
		{ "number", &args.number, NULL },
		{ "here", NULL, &args.here },
		{ "wait", NULL, &args.wait },
		{ .name = NULL },
	};

	unsigned n_subjects = n_subject_options(argc, argv);

	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (n_subjects > 1)
		return command_fail(ctl, COMMAND_USAGE,
				    "purge takes one --tag or --prefix; run it once for each");
	if (argc == 2)
		args.url = argv[1];
	if (argc > 2 || n_selectors(&args) != 1 || !args.source != !args.number ||
	    args.wait + args.here + (args.source != NULL) > 1)
		return command_usage(ctl);
	int status = select_purge_edge(ctl, &args);
	return status == COMMAND_OK ? send_purge(ctl, &args) : status;
}

/* clang-format off */
const struct command command_purge = {
	.name = "purge",
	.summary = "invalidate cached responses on all edges",
	.forms = COMMAND_FORMS(
		{ "URL | --prefix URL | --tag TAG | --all [--soft] [--wait | --here | --source NAME --number N]",
		  "Removes cached responses on all edges. Connect to an edge, which tells the others, "
		  "or to any member with an operator key. "
		  "Write a URL with its scheme, or as //host/path for both http and https. A URL that "
		  "ends in * is a prefix." }),
	.options = COMMAND_FORMS(
		{ "--prefix URL",
		  "Purges every URL that begins with this one." },
		{ "--tag TAG",
		  "Purges responses that have this tag in a Surrogate-Key or Cache-Tag header." },
		{ "--all",
		  "Purges everything, or with an operator key for some services, all of their responses." },
		{ "--soft",
		  "Marks the responses as stale, so that they are revalidated, instead of removing "
		  "them." },
		{ "--wait",
		  "Waits up to 10 seconds for all edges to confirm. If some do not, names them and "
		  "exits with 1." },
		{ "--here",
		  "Purges only the connected edge." },
		{ "--source NAME --number N",
		  "Lets a sender such as a CMS number its purges, so that none is lost. Purges only "
		  "the connected edge, which ignores a repeated number and refuses purge N until it "
		  "has received purge N-1 from NAME." }),
	.local = LOCAL_EDGE,
	.run = cmd_purge,
};
/* clang-format on */
