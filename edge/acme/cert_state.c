/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_state: the bundle is written before the state. After a crash between the two, the edge may
 * fetch a certificate again, but never announces one that it lacks.
 */
#include "edge/acme/cert_state.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/conf/conf.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

enum {
	CLOCK_SLACK_S = 300,
	SAME_AGE_S = 3600, /* of two concurrent orders, the one issued first may finish last */
	ID_TEXT = 17,
};

struct state {
	const char *id, *problem;
	double edition;
	uint32_t failures, retry_at;
};

/* clang-format off */
static const struct conf_key state_keys[] = {
	CONF_STRING(struct state, id,      CONF_REQUIRED, CONF_NO_INITIAL, "of the hosts and the authority"),
	CONF_REAL  (struct state, edition, CONF_OPTIONAL, 0, 1e15, "0", "of the certificate beside this file"),
	CONF_COUNT (struct state, failures, 0, ACME_MAX_FAILURES, "0", "of orders for the next"),
	CONF_COUNT (struct state, retry_at, 0, UINT32_MAX,        "0", "since 1970"),
	CONF_STRING(struct state, problem, CONF_OPTIONAL, CONF_NO_INITIAL, "of the last failure"),
	CONF_END
};
static const struct conf_section state_section = { .name = "acme", .struct_size = sizeof(struct state), .keys = state_keys };
/* clang-format on */

static const char *id_text(uint64_t id, char text[ID_TEXT])
{
	snprintf(text, ID_TEXT, "%016llx", (unsigned long long)id);
	return text;
}

static const struct state_file bundle_file = { .format = &format_plain,
					       .mode = 0600,
					       .no_retry = true };

static void state_recall(struct holding *holding)
{
	struct conf *conf = NULL;
	char id[ID_TEXT];
	void *root;

	if (state_file_load_json(holding->wanted->state_file, &state_section, &conf, &root) < 0 ||
	    !conf)
		return;
	const struct state *state = root;
	if (strcmp(state->id, id_text(holding->wanted->id, id)) == 0) {
		holding->standing.edition = (int64_t)state->edition;
		holding->standing.n_failures = state->failures;
		holding->standing.retry_at_s = state->retry_at;
		holding_set_problem(holding, "%s", state->problem ? state->problem : "");
	}
	conf_free(conf);
}

void holding_init(struct holding *holding, const struct acme_certificate_conf *wanted)
{
	*holding = (struct holding){ .wanted = wanted,
				     .standing = { .id = wanted->id, .problem = holding->problem },
				     .file_stamp = hash_file_stamp(wanted->file, 0) };
	bundle_init(&holding->bundle);
	state_recall(holding);
	if (holding->standing.edition == 0)
		return;
	int r = state_file_load(&bundle_file, wanted->file, &holding->bundle);
	const char *wrong =
		r < 0 ? err_text(r)
		      : bundle_read(buf_span(&holding->bundle), wanted, &holding->validity);
	if (!wrong)
		return;
	if (r != -FORMAT_ENEWER)
		LOG_WARN("acme.damaged", kv_str("file", wanted->file), kv_str("reason", wrong),
			 kv_str("then", "a replacement is fetched or ordered"));
	holding->standing.edition = 0;
	if (holding->standing.n_failures == 0)
		holding->standing.retry_at_s = 0;
}

void holding_fini(struct holding *holding)
{
	bundle_fini(&holding->bundle);
}

void holding_set_problem(struct holding *holding, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(holding->problem, sizeof(holding->problem), fmt, args);
	va_end(args);
	for (char *at = holding->problem; *at; at++) {
		if (*at < ' ' || *at > '~')
			*at = '?';
	}
}

/* The bundle and its state belong together: neither is written if one has a newer format. That
 * also stops an order before it uses up the CA's rate limit. */
static int write_prepare(const struct holding *holding)
{
	int r = format_check(&format_json, holding->wanted->state_file);

	if (r == 0)
		r = format_check(&format_plain, holding->wanted->file);
	if (r < 0)
		return err_pass(r);
	return mkdir(holding->wanted->folder, 0700) < 0 && errno != EEXIST ? err_new(-errno) : 0;
}

int holding_save(const struct holding *holding, const struct acme_standing *standing)
{
	const char *file = holding->wanted->state_file;
	char id[ID_TEXT];
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:s, s:I, s:I, s:I, s:s*}", "id", id_text(standing->id, id),
				 "edition", (json_int_t)standing->edition, "failures",
				 (json_int_t)standing->n_failures, "retry_at",
				 (json_int_t)standing->retry_at_s, "problem",
				 standing->n_failures ? standing->problem : NULL);
	int r = root ? write_prepare(holding) : err_new(-ENOMEM);

	if (r == 0)
		r = state_file_save_json(&state_json, file, root);
	if (r < 0)
		LOG_ERROR("acme.unsaved", kv_str("file", file), kv_err(r));
	return err_pass(r);
}

static int bundle_write(struct holding *holding, struct span bundle)
{
	int r = write_prepare(holding);

	if (r == 0)
		r = state_file_save(&bundle_file, holding->wanted->file, bundle);
	if (r == 0)
		holding->file_stamp = hash_file_stamp(holding->wanted->file, 0);
	return err_pass(r);
}

static bool refuse(char *reterr, const char *what, const char *why)
{
	snprintf(reterr, ACME_PROBLEM_TEXT, "%s: %s", what, why);
	return false;
}

bool holding_take(struct holding *holding, struct span bundle, int64_t edition, const char *roots,
		  int64_t now_s, char *reterr)
{
	struct validity validity;
	const char *wrong = bundle_read(bundle, holding->wanted, &validity);

	if (!wrong && validity.from_s + SAME_AGE_S < holding->validity.from_s)
		wrong = "it is older than the one in use";
	if (wrong)
		return refuse(reterr, "the certificate is refused", wrong);
	bool is_early = validity.from_s > now_s && validity.from_s <= now_s + CLOCK_SLACK_S;
	wrong = bundle_verify(bundle, roots, is_early ? validity.from_s : now_s);
	if (wrong)
		return refuse(
			reterr,
			"the certificate does not verify; check acme.roots and this host's clock",
			wrong);
	int r = bundle_write(holding, bundle);
	if (r < 0)
		return refuse(reterr, holding->wanted->file, err_text(r));
	buf_empty(&holding->bundle);
	buf_add(&holding->bundle, bundle);
	holding->validity = validity;
	holding->standing.edition = edition;
	holding->standing.n_failures = 0;
	holding->standing.retry_at_s = 0;
	holding->problem[0] = '\0';
	holding_save(holding, &holding->standing);
	return true;
}

void holding_mend(struct holding *holding)
{
	const char *file = holding->wanted->file;

	if (holding->standing.edition == 0 || hash_file_stamp(file, 0) == holding->file_stamp)
		return;
	int r = bundle_write(holding, buf_span(&holding->bundle));
	if (r < 0)
		LOG_ERROR("acme.unsaved", kv_str("file", file), kv_err(r));
	else if (holding_save(holding, &holding->standing) == 0)
		LOG_WARN("acme.restored", kv_str("file", file));
}
