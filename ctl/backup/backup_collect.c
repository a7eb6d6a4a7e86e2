/* SPDX-License-Identifier: Apache-2.0
 *
 * backup_collect: reads the revisions first, so that all other state is at least as new as they
 * are.
 */
#include <fnmatch.h>
#include <time.h>

#include "core/base/error.h"
#include "ctl/backup/backup.h"
#include "ctl/backup/revision_zones.h"
#include "ctl/lib/secret_pull.h"
#include "ctl/rollout/rollout_client.h"
#include "ctl/secret/secret_client.h"

enum { UNDO_REVISIONS = 10, RESERVED_NUMBERS = 1000 };

struct collector {
	struct backup *backup;
	struct ctl *ctl;
	struct rollout_client client;
	const json_t *members;   /* of the client's state */
	const json_t *gtm;       /* the member that supplies the files */
	json_t *missing, *zones; /* in the manifest */
	/* By name: the GTMs that have answered, key set files, and the rows of serials.json. */
	json_t *answered, *keys, *serials;
	bool lacks_gtm;        /* some zones may have no GTM that answered */
	struct backup earlier; /* the file to be replaced; may be empty */
};

/* ---- revisions and secrets ---- */

/* The highest number wins. This refused revision makes rollouts after a restore outrank those after
 * the backup, even if the members that know them return later. Only the backup has it. */
static bool reserve_revision_numbers(struct backup *backup)
{
	const struct operator_key *key = backup->ctl->api.signer;
	struct revision revision = { .number = rollout_log_next_number(&backup->log) - 1 +
					       RESERVED_NUMBERS,
				     .bundle = backup->head.bundle,
				     .created_s = time(NULL),
				     .timeout_ms = backup->head.timeout_ms,
				     .message = "restored from a backup" };
	const struct rollout_status status = {
		.step = 1,
		.phase = ROLLOUT_REFUSED,
		.at_s = revision.created_s,
		.reason = "not an error: a restore skips 1,000 revision numbers"
	};
	CLEANUP(buf_fini) struct buf signed_revision, signed_status;
	uint8_t seed[CRYPTO_KEY_BYTES];
	char error[ROLLOUT_ERROR_MAX];
	struct sign_key *coordinator;

	buf_init(&signed_revision, REVISION_MAX_BYTES);
	buf_init(&signed_status, REVISION_MAX_BYTES);
	if (sign_key_generate(seed) < 0 || sign_key_new(seed, &coordinator) < 0)
		return false;
	sign_key_public(coordinator, revision.coordinator_key);
	bool is_signed =
		revision_sign(&revision, key, &signed_revision) == 0 &&
		revision_open(key->ca_public, buf_span(&signed_revision), &revision, error) &&
		rollout_status_sign(&status, &revision, coordinator, &signed_status) == 0;
	sign_key_free(coordinator);
	crypto_wipe(seed, sizeof(seed));
	return is_signed &&
	       rollout_log_add(&backup->log, &(struct rollout_context){ .now = MONO_ZERO },
			       buf_span(&signed_revision), buf_span(&signed_status), 0,
			       error) == ROLLOUT_MERGE_CHANGED;
}

static int collect_log(struct collector *collector)
{
	const struct api_request req = { .path = "/rollout/log",
					 .at = collector->client.coordinator,
					 .wants_text = true };
	struct backup *backup = collector->backup;
	CLEANUP(json_drop) json_t *body = NULL;
	char error[ROLLOUT_ERROR_MAX];
	int status = command_send(collector->ctl, &req, &body);

	if (status != COMMAND_OK)
		return status;
	rollout_log_init(&backup->log, collector->ctl->api.signer->ca_public);
	(void)rollout_log_merge(&backup->log, &(struct rollout_context){ .now = MONO_ZERO },
				span_of(json_string_value(body), json_string_length(body)), error);
	const struct rollout_entry *head = rollout_log_head(&backup->log);
	if (error[0] || !head)
		return command_fail(
			collector->ctl, COMMAND_FAILED, "%s",
			error[0]
				? error
				: "the cluster has no revision yet; run meridianctl rollout apply");
	backup->head = head->revision;
	return COMMAND_OK;
}

static int collect_revisions(struct collector *collector)
{
	struct backup *backup = collector->backup;
	CLEANUP(buf_fini) struct buf bytes;
	char hash[BUNDLE_HASH_TEXT];

	buf_init(&bytes, (size_t)BUNDLE_MAX_BYTES + 4);
	for (size_t i = 0, n = 0; i < backup->log.n_entries; i++) {
		const struct revision *revision = &backup->log.entries[i]->revision;
		bool is_head = revision->id == backup->head.id;

		if (backup->log.entries[i]->status.phase != ROLLOUT_COMPLETE ||
		    revision->plan_serial || (++n > UNDO_REVISIONS && !is_head) ||
		    backup_bundle(backup, &revision->bundle).len)
			continue;
		hex_write(span_of(revision->bundle.hash, CRYPTO_HASH_BYTES), hash);
		if (rollout_client_download(&collector->client, &revision->bundle, &bytes))
			backup_file_add(&backup->archive, "bundles/", hash, buf_span(&bytes));
		else if (is_head)
			return command_fail(collector->ctl, COMMAND_FAILED,
					    "no member returned the files of the current revision");
		else
			command_warn(collector->ctl,
				     "warning: no member returned the files of revision %" PRIu32
				     ", so an undo cannot return to it",
				     revision->number);
	}
	buf_reset(&bytes);
	if (!reserve_revision_numbers(backup) ||
	    rollout_log_pack(&backup->log, SPAN_NONE, MONO_NEVER, &bytes) < 0)
		return command_fail(collector->ctl, COMMAND_FAILED,
				    "cannot sign the rollout log with this operator key");
	backup_file_add(&backup->archive, "", "log", buf_span(&bytes));
	return COMMAND_OK;
}

static int note_missing_part(struct collector *collector, const char *what, const char *name)
{
	CLEANUP(json_drop) json_t *text = json_sprintf("%s %s", what, name);

	JSON_EACH (known, collector->missing) {
		if (json_equal(known, text))
			return COMMAND_OK;
	}
	command_warn(collector->ctl, "no live member returned %s %s", what, name);
	return json_array_append(collector->missing, text) < 0 ? COMMAND_FAILED : COMMAND_OK;
}

static int collect_secret(const struct secret_ref *ref, bool is_current, void *arg)
{
	struct collector *collector = arg;
	CLEANUP(secret_buf_fini) struct buf salted;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	if (secret_client_fetch(collector->ctl, collector->members, ref, &salted)) {
		backup_file_add(&collector->backup->archive, "secrets/", ref->id,
				buf_span(&salted));
		return COMMAND_OK;
	}
	if (is_current)
		return note_missing_part(collector, "the secret", ref->name);
	command_warn(collector->ctl,
		     "warning: no member returned an earlier version of the secret %s", ref->name);
	return COMMAND_OK;
}

static int collect_secrets(struct collector *collector)
{
	return backup_each_secret(collector->backup, collect_secret, collector);
}

/* ---- the state of the GTMs ---- */

static int collect_snapshot(struct collector *collector, const char *gtm, const char *kind,
			    const char *name)
{
	struct api_request req = { .method = "POST", .at = gtm };
	CLEANUP(secret_buf_fini) struct buf path, bytes;
	struct api_response answer;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_init(&bytes, BACKUP_MAX_BYTES);
	buf_add_str(&path, "/backup/snapshot");
	path_add(&path, kind, name);
	req.path = buf_text(&path);
	CLEANUP(json_drop) json_t *snapshot = NULL;
	int status = command_send(collector->ctl, &req, &snapshot);
	while (status == COMMAND_OK && bytes.len < (size_t)number_at(snapshot, "size")) {
		size_t offset = bytes.len;

		buf_reset(&path);
		buf_printf(&path, "/backup/data?offset=%zu&id=%.32s", offset,
			   string_at(snapshot, "id"));
		req.path = buf_text(&path);
		if (!secret_pull(collector->ctl, &req, &bytes, &answer))
			return command_failure(collector->ctl, &req, &answer);
		if (bytes.len == offset)
			return command_fail(collector->ctl, COMMAND_FAILED,
					    "%s returned only a part of %s", gtm, name);
	}
	if (bytes.len)
		backup_file_add(&collector->backup->archive, "state/", string_at(snapshot, "name"),
				buf_span(&bytes));
	return status;
}

static int keep_highest(json_t *kept, const char *name, json_t *offered, const char *field)
{
	const json_t *known = json_object_get(kept, name);

	if (known && number_at(known, field) >= number_at(offered, field))
		return COMMAND_OK;
	return json_object_set(kept, name, offered) < 0 ? COMMAND_FAILED : COMMAND_OK;
}

static int merge_serials(struct collector *collector, struct span archive)
{
	char why[160];
	CLEANUP(json_drop)
	json_t *file = json_from(backup_file_find(archive, "state/", "serials.json"),
				 BACKUP_MAX_BYTES, why, sizeof(why));
	const char *zone;
	json_t *row;

	json_object_foreach (json_object_get(file, "zones"), zone, row) {
		if (keep_highest(collector->serials, zone, row, "serial") != COMMAND_OK)
			return COMMAND_FAILED;
	}
	return COMMAND_OK;
}

static int collect_serials(struct collector *collector, const char *gtm)
{
	struct buf *archive = &collector->backup->archive;
	size_t len = archive->len;
	int status = collect_snapshot(collector, gtm, "file", "serials.json");

	if (status == COMMAND_OK)
		status = merge_serials(collector, span_from(buf_span(archive), len));
	archive->len = len;
	return status;
}

static int collect_dnssec_keys(struct collector *collector, const char *gtm)
{
	char cursor[24], why[160];
	struct api_response answer;
	const char *name;
	json_t *text;

	for (long long at = 0, last = -1; at > last;) {
		CLEANUP(secret_buf_fini) struct buf bytes;

		buf_init(&bytes, API_MAX_BYTES);
		snprintf(cursor, sizeof(cursor), "%lld", at);
		const struct api_request req = { .path = "/dnssec/export",
						 .at = gtm,
						 .body = span_str(cursor) };
		if (!secret_pull(collector->ctl, &req, &bytes, &answer))
			return command_failure(collector->ctl, &req, &answer);
		CLEANUP(json_drop)
		json_t *page = json_from(buf_span(&bytes), API_MAX_BYTES, why, sizeof(why));
		if (!json_is_object(json_object_get(page, "files")))
			return command_fail(collector->ctl, COMMAND_FAILED,
					    "%s returned invalid DNSSEC keys", gtm);
		json_object_foreach (json_object_get(page, "files"), name, text) {
			CLEANUP(json_drop)
			json_t *set = json_from(span_str(json_string_value(text)), API_MAX_BYTES,
						why, sizeof(why));

			if (keep_highest(collector->keys, name, set, "generation") != COMMAND_OK)
				return COMMAND_FAILED;
		}
		last = at;
		at = number_at(page, "next");
	}
	return COMMAND_OK;
}

static int collect_files_at(struct collector *collector, const char *gtm)
{
	static const char *const names[] = {
#define X(file) file,
#include "daemon/feature/backup_files.def"
#undef X
	};
	int status = COMMAND_OK;

	for (size_t i = 0; status == COMMAND_OK && i < ARRAY_LEN(names); i++) {
		if (strcmp(names[i], "serials.json") != 0) /* merged from all GTMs */
			status = collect_snapshot(collector, gtm, "file", names[i]);
	}
	return status;
}

static int compare_backup_sources(const void *a, const void *b)
{
	return strcmp(string_at(*(json_t *const *)a, "name"),
		      string_at(*(json_t *const *)b, "name"));
}

static int collect_files(struct collector *collector)
{
	CLEANUP(json_drop)
	json_t *members = list_sorted(collector->members, compare_backup_sources);
	size_t len = collector->backup->archive.len;

	JSON_EACH (member, members) {
		if (!member_takes_part(member) || !has_text(member, "role", "gtm") ||
		    flag_at(member, "cannot_load") ||
		    number_at(member, "revision") < collector->backup->head.number)
			continue;
		collector->gtm = member;
		int status = collect_files_at(collector, string_at(member, "name"));
		if (status == COMMAND_OK || status == COMMAND_FORBIDDEN)
			return status;
		collector->backup->archive.len = len;
	}
	return command_fail(collector->ctl, COMMAND_FAILED,
			    "no GTM returned its state; a backup needs a live GTM with release "
			    "0.3.0 and the current revision");
}

/* Positive if `a` is the newer version of a zone's dynamic records. */
static int compare_zone_versions(const json_t *a, const json_t *b)
{
	const char *key = number_at(a, "term") == number_at(b, "term") ? "sequence" : "term";

	return (number_at(a, key) > number_at(b, key)) - (number_at(a, key) < number_at(b, key));
}

/* Keeps in `newest`, for each dynamic zone, the state of the GTM that has its newest records. */
static int find_newest_zones(struct ctl *ctl, const char *gtm, json_t *newest)
{
	CLEANUP(json_drop) json_t *answer = NULL;
	int status =
		command_send(ctl, &(struct api_request){ .path = "/zones", .at = gtm }, &answer);

	JSON_EACH (zone, json_object_get(answer, "zones")) {
		json_t *update = json_object_get(zone, "update");
		const json_t *best = json_object_get(newest, string_at(zone, "name"));
		int order = best ? compare_zone_versions(update, best) : 1;

		if (json_is_object(update) &&
		    (order > 0 || (order == 0 && has_text(update, "role", "primary"))) &&
		    (json_object_set_new(update, "gtm", json_string(gtm)) < 0 ||
		     json_object_set(newest, string_at(zone, "name"), update) < 0))
			return command_fail(ctl, COMMAND_FAILED, "out of memory");
	}
	return status;
}

static int collect_gtms(struct collector *collector)
{
	JSON_EACH (member, collector->members) {
		const char *gtm = string_at(member, "name");

		if (!member_takes_part(member) || !has_text(member, "role", "gtm"))
			continue;
		int status = find_newest_zones(collector->ctl, gtm, collector->zones);
		if (status == COMMAND_OK)
			status = collect_serials(collector, gtm);
		if (status == COMMAND_OK)
			status = collect_dnssec_keys(collector, gtm);
		if (status == COMMAND_OK)
			json_object_set(collector->answered, gtm, member);
	}
	return json_object_size(collector->answered)
		       ? COMMAND_OK
		       : note_missing_part(collector, "all zones and keys of", "any GTM");
}

/* True if the GTM lacks its journal, if one that has not answered had more, or if a follower has
 * reached none since its start. */
static bool zone_copy_is_behind(const struct collector *collector, const json_t *update)
{
	bool is_alone = true;

	if (json_is_false(json_object_get(update, "complete")))
		return true;
	if (has_text(update, "role", "primary"))
		return false;
	JSON_EACH (peer, json_object_get(update, "peers")) {
		if (!json_object_get(collector->answered, string_at(peer, "name")) &&
		    number_at(peer, "sequence") > number_at(update, "sequence"))
			return true;
		is_alone &= !json_is_integer(json_object_get(peer, "sequence"));
	}
	return is_alone;
}

static int collect_zones(struct collector *collector)
{
	const json_t *saved = json_object_get(collector->earlier.manifest, "zones");
	const char *zone;
	json_t *update;

	json_object_foreach (collector->zones, zone, update) {
		size_t len = collector->backup->archive.len;
		/* A zone's only GTM cannot tell that it has lost its journal. */
		bool is_older = compare_zone_versions(update, json_object_get(saved, zone)) < 0;

		if (is_older)
			command_warn(collector->ctl,
				     "the earlier backup has newer records of %s than %s; restore "
				     "them, or move that file away to give them up",
				     zone, string_at(update, "gtm"));
		(void)collect_snapshot(collector, string_at(update, "gtm"), "zone", zone);
		if ((is_older || collector->backup->archive.len == len ||
		     zone_copy_is_behind(collector, update)) &&
		    note_missing_part(collector, "the latest dynamic records of", zone) !=
			    COMMAND_OK)
			return COMMAND_FAILED;
	}
	return COMMAND_OK;
}

/* The status also lists the members that have shut down. */
static int collect_members(struct collector *collector)
{
	const struct api_request req = { .path = "/status",
					 .at = string_at(collector->gtm, "name") };
	CLEANUP(json_drop) json_t *answer = NULL;
	int status = command_send(collector->ctl, &req, &answer);

	if (status != COMMAND_OK)
		return status;
	json_t *members = json_object_get(json_object_get(answer, "view"), "members");
	for (size_t i = 0; i < json_array_size(members); i++)
		json_object_del(json_array_get(members, i), "services");
	if (json_object_update_new(collector->backup->manifest,
				   json_pack("{s:s, s:s, s:O}", "name", req.at, "region",
					     string_at(collector->gtm, "region"), "members",
					     members)) < 0)
		return command_fail(collector->ctl, COMMAND_FAILED, "%s listed no members", req.at);
	return COMMAND_OK;
}

/* ---- completeness ---- */

/* `zone` ends with a dot. The name is that of key_store_file_name(). */
static bool has_zone_keys(const struct collector *collector, const char *zone)
{
	CLEANUP(buf_fini) struct buf name;

	buf_init(&name, SMALL_FILE_PATH_MAX);
	for (; *zone; zone++)
		buf_add(&name, *zone == '/' ? SPAN_LIT("%2F") : span_of(zone, 1));
	buf_add_str(&name, "json");
	return json_object_get(collector->keys, buf_text(&name));
}

static int require_zones_of(struct collector *collector, const struct temp_tree *tree,
			    const json_t *gtm)
{
	const char *name = string_at(gtm, "name"), *zone;
	CLEANUP(json_drop)
	json_t *zones = revision_zones_read(tree, name, string_at(gtm, "region"));
	int status = zones ? COMMAND_OK : note_missing_part(collector, "the zones of", name);
	json_t *has;

	json_object_foreach (zones, zone, has) {
		if (status == COMMAND_OK && flag_at(has, "dynamic") &&
		    !json_object_get(collector->zones, zone))
			status = note_missing_part(collector, "the dynamic records of", zone);
		if (status == COMMAND_OK && flag_at(has, "signed") &&
		    !has_zone_keys(collector, zone))
			status = note_missing_part(collector, "the DNSSEC keys of", zone);
	}
	return status;
}

/* A GTM that runs the revision has listed its zones itself. A live one may be unmanaged. */
static bool gtm_needs_revision_check(struct collector *collector, const json_t *gtm)
{
	const struct api_request req = { .path = "/rollout", .at = string_at(gtm, "name") };
	const json_t *answered = json_object_get(collector->answered, req.at);

	if (answered && has_live_state(gtm))
		return revision_id_at(answered, "revision_id") != collector->backup->head.id;
	CLEANUP(json_drop)
	json_t *state = has_live_state(gtm) ? command_try_get(collector->ctl, req) : NULL;
	return !json_is_false(json_object_get(state, "managed"));
}

static bool overlay_has_gtm(const char *path, const json_t *members)
{
	char node[BUNDLE_PATH_MAX], region[BUNDLE_PATH_MAX];

	JSON_EACH (member, members) {
		snprintf(node, sizeof(node), "nodes/%.63s/gtm.yaml", string_at(member, "name"));
		snprintf(region, sizeof(region), "regions/%.63s/gtm.yaml",
			 string_at(member, "region"));
		if (has_role(member, "gtm") &&
		    (strcmp(path, node) == 0 || strcmp(path, region) == 0))
			return true;
	}
	return false;
}

static int require_revision_zones(struct collector *collector)
{
	const struct backup *backup = collector->backup;
	const json_t *members = json_object_get(backup->manifest, "members");
	CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };
	CLEANUP(temp_tree_remove) struct temp_tree tree = { "" };
	char error[ROLLOUT_ERROR_MAX];

	if (bundle_parse(backup_bundle(backup, &backup->head.bundle), &bundle, error) < 0)
		return command_fail(collector->ctl, COMMAND_FAILED, "%s", error);
	JSON_EACH (member, members) {
		if (!has_role(member, "gtm") || !gtm_needs_revision_check(collector, member))
			continue;
		collector->lacks_gtm = true;
		int r = tree.dir[0] ? 0 : revision_zones_unpack(&tree, &bundle);
		if (r < 0)
			return command_fail(collector->ctl, COMMAND_FAILED,
					    "cannot unpack the revision: %s; check TMPDIR",
					    err_text(r));
		if (require_zones_of(collector, &tree, member) != COMMAND_OK)
			return COMMAND_FAILED;
	}
	for (size_t i = 0; i < bundle.n_files; i++) {
		const char *path = bundle.files[i].path;

		if (fnmatch("@(nodes|regions)/*/gtm.yaml", path, FNM_EXTMATCH | FNM_PATHNAME) !=
			    0 ||
		    overlay_has_gtm(path, members))
			continue;
		collector->lacks_gtm = true;
		command_warn(collector->ctl, "warning: %s matches no GTM", path);
	}
	return COMMAND_OK;
}

/* ---- the archive ---- */

static void add_json_entry(struct buf *archive, const char *prefix, const char *name,
			   const json_t *json)
{
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, API_MAX_BYTES);
	json_into(&text, json);
	archive->failed |= text.failed;
	backup_file_add(archive, prefix, name, buf_span(&text));
}

/* The earlier backup may have the last copy of a zone whose GTM the cluster has forgotten, or that
 * only a GTM's local file defines. */
static int keep_earlier_zones(struct collector *collector)
{
	struct span rest = buf_span(&collector->earlier.archive);
	struct buf *archive = &collector->backup->archive;
	int status = merge_serials(collector, rest);

	json_object_update_missing(collector->zones,
				   json_object_get(collector->earlier.manifest, "zones"));
	for (struct backup_entry entry; backup_file_next(&rest, &entry);) {
		if (fnmatch("state/@(updates|dnssec)/*", entry.name, FNM_EXTMATCH) != 0 ||
		    backup_file_find(buf_span(archive), "", entry.name).len)
			continue;
		backup_file_add(archive, "", entry.name, entry.content);
		command_warn(collector->ctl, "warning: kept %s from the earlier backup",
			     basename(entry.name));
	}
	return status;
}

static int finish_archive(struct collector *collector)
{
	struct backup *backup = collector->backup;
	CLEANUP(json_drop)
	json_t *serials = json_pack("{s:i, s:O}", "version", 1, "zones", collector->serials);
	const char *name;
	json_t *set;

	json_object_foreach (collector->keys, name, set)
		add_json_entry(&backup->archive, "state/dnssec/", name, set);
	if (collector->lacks_gtm && keep_earlier_zones(collector) != COMMAND_OK)
		return COMMAND_FAILED;
	add_json_entry(&backup->archive, "state/", "serials.json", serials);
	add_json_entry(&backup->archive, "", "manifest", backup->manifest);
	const char *problem =
		backup->archive.failed ? "it exceeds the limit of 1 GiB" : backup_parse(backup);
	return problem ? command_fail(collector->ctl, COMMAND_FAILED,
				      "the state of %s cannot be restored: %s",
				      string_at(collector->gtm, "name"), problem)
		       : COMMAND_OK;
}

int backup_collect(struct backup *backup, const char *path)
{
	static int (*const steps[])(
		struct collector *) = { collect_log,     collect_files,          collect_members,
					collect_gtms,    collect_zones,          collect_revisions,
					collect_secrets, require_revision_zones, finish_archive };
	CLEANUP(json_drop) json_t *answered = json_object();
	CLEANUP(json_drop) json_t *keys = json_object();
	CLEANUP(json_drop) json_t *serials = json_object();
	struct collector collector = { backup,
				       backup->ctl,
				       .client = { .ctl = backup->ctl },
				       .answered = answered,
				       .keys = keys,
				       .serials = serials };

	if (!command_operator_key(backup->ctl))
		return COMMAND_FORBIDDEN;
	backup_load_earlier(backup, path, &collector.earlier);
	int status = rollout_client_connect(&collector.client, "/rollout", false);
	backup->manifest = json_pack("{s:I, s:{}, s:[]}", "created_s", (json_int_t)time(NULL),
				     "zones", "missing");
	collector.missing = json_object_get(backup->manifest, "missing");
	collector.zones = json_object_get(backup->manifest, "zones");
	collector.members = json_object_get(collector.client.state, "members");
	for (size_t i = 0; status == COMMAND_OK && i < ARRAY_LEN(steps); i++)
		status = steps[i](&collector);
	rollout_client_fini(&collector.client);
	backup_fini(&collector.earlier);
	return status;
}
