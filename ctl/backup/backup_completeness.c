/* SPDX-License-Identifier: Apache-2.0
 *
 * backup_completeness: lists in the manifest what a backup should hold and lacks.
 */
#include "core/base/error.h"
#include "ctl/backup/collector.h"
#include "ctl/backup/revision_zones.h"

int note_missing_part(struct collector *collector, const char *what, const char *name)
{
	CLEANUP(json_drop) json_t *text = json_sprintf("%s %s", what, name);

	JSON_EACH (known, collector->missing) {
		if (json_equal(known, text))
			return COMMAND_OK;
	}
	command_warn(collector->ctl, "no live member returned %s %s", what, name);
	return json_array_append(collector->missing, text) < 0 ? COMMAND_FAILED : COMMAND_OK;
}

/* ---- dynamic records ---- */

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

/* As revision_zones_read(). NULL also if the backup lacks the revision's files. */
static json_t *zones_in_revision(const struct backup *backup, const struct revision *revision,
				 const json_t *gtm)
{
	CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };
	CLEANUP(temp_tree_remove) struct temp_tree tree = { "" };
	struct span bytes = backup_bundle(backup, &revision->bundle);
	char error[ROLLOUT_ERROR_MAX];

	if (!bytes.len || bundle_parse(bytes, &bundle, error) < 0 ||
	    revision_zones_unpack(&tree, &bundle) < 0)
		return NULL;
	return revision_zones_read(&tree, string_at(gtm, "name"), string_at(gtm, "region"));
}

/* Whether rollouts since the earlier backup have removed the dynamic zone from the GTM that
 * supplied it, and added it again. */
static bool zone_was_recreated(const struct collector *collector, const char *zone,
			       const json_t *saved)
{
	const struct backup *backup = collector->backup;
	const json_t *gtm = json_object_get(collector->answered, string_at(saved, "gtm"));

	for (size_t i = 0; gtm && i < backup->log.n_entries; i++) { /* newest first */
		const struct revision *revision = &backup->log.entries[i]->revision;

		if (!rollout_entry_is_complete(backup->log.entries[i]) ||
		    revision->number <= collector->earlier.head.number)
			continue;
		CLEANUP(json_drop) json_t *zones = zones_in_revision(backup, revision, gtm);
		if (!flag_at(json_object_get(zones, zone), "dynamic"))
			return zones && revision->id != backup->head.id;
	}
	return false;
}

int require_latest_records(struct collector *collector)
{
	const json_t *saved_zones = json_object_get(collector->earlier.manifest, "zones");
	const char *zone;
	json_t *update;

	json_object_foreach (collector->zones, zone, update) {
		const json_t *saved = json_object_get(saved_zones, zone);
		/* A zone's only GTM cannot tell that it has lost its journal. */
		bool is_older = compare_zone_versions(update, saved) < 0 &&
				!zone_was_recreated(collector, zone, saved);

		if (is_older)
			command_warn(collector->ctl,
				     "the earlier backup has newer records of %s than %s; restore "
				     "them, or move that file away to give them up",
				     zone, string_at(update, "gtm"));
		if ((is_older || zone_copy_is_behind(collector, update)) &&
		    note_missing_part(collector, "the latest dynamic records of", zone) !=
			    COMMAND_OK)
			return COMMAND_FAILED;
	}
	return COMMAND_OK;
}

/* ---- the zones of the revision ---- */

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

/* `zones` is from revision_zones.h. */
static int require_zones(struct collector *collector, json_t *zones)
{
	int status = COMMAND_OK;
	const char *zone;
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

static int require_zones_of(struct collector *collector, const struct temp_tree *tree,
			    const json_t *gtm)
{
	const char *name = string_at(gtm, "name");
	CLEANUP(json_drop)
	json_t *zones = revision_zones_read(tree, name, string_at(gtm, "region"));

	/* The files that a former GTM included may have been removed with it. */
	return zones || flag_at(gtm, "is_former")
		       ? require_zones(collector, zones)
		       : note_missing_part(collector, "the zones of", name);
}

/* A GTM without an overlay leaves no other trace than the files that only it includes. */
static int require_zones_of_unknown_gtms(struct collector *collector, const struct bundle *bundle)
{
	CLEANUP(json_drop) json_t *zones = revision_zones_of_some_gtms(bundle);
	const char *zone;
	json_t *value;

	if (!zones)
		return command_fail(collector->ctl, COMMAND_FAILED, "out of memory");
	json_object_foreach (collector->served, zone, value)
		json_object_del(zones, zone);
	return require_zones(collector, zones);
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

/* An overlay names only the node or the region of its GTM. */
static json_t *overlay_stand_in(const char *path)
{
	const char *key = strchr(path, '/') + 1;
	bool is_node = path[0] == 'n';

	return json_pack("{s:s%, s:s}", is_node ? "name" : "region", key, strcspn(key, "/"),
			 is_node ? "region" : "name", "unknown");
}

/* A GTM that joined with a token drops out of the member list seconds after a shutdown. Only its
 * overlays and the earlier backup then show that it exists. */
static json_t *list_absent_gtms(struct collector *collector, const struct bundle *bundle)
{
	const json_t *members = json_object_get(collector->backup->manifest, "members");
	json_t *absent = json_array();
	int r = absent ? 0 : -1;

	JSON_EACH (member, members) {
		if (has_role(member, "gtm") && gtm_needs_revision_check(collector, member))
			r |= json_array_append(absent, member);
	}
	JSON_EACH (member, json_object_get(collector->earlier.manifest, "members")) {
		bool is_listed = false;

		JSON_EACH (listed, members)
			is_listed |= has_text(listed, "name", string_at(member, "name"));
		if (has_role(member, "gtm") && !is_listed)
			r |= json_array_append_new(
				absent, json_pack("{s:s, s:s, s:b}", "name",
						  string_at(member, "name"), "region",
						  string_at(member, "region"), "is_former", true));
	}
	for (size_t i = 0; i < bundle->n_files; i++) {
		const char *path = bundle->files[i].path;

		if (!revision_zones_is_overlay(path) || overlay_has_gtm(path, members))
			continue;
		command_warn(collector->ctl,
			     "warning: %s matches no GTM; start that GTM, or remove the overlay",
			     path);
		r |= json_array_append_new(absent, overlay_stand_in(path));
	}
	if (r < 0)
		json_decref(TAKE(absent));
	return absent;
}

int require_revision_zones(struct collector *collector)
{
	const struct backup *backup = collector->backup;
	CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };
	CLEANUP(temp_tree_remove) struct temp_tree tree = { "" };
	char error[ROLLOUT_ERROR_MAX];

	if (bundle_parse(backup_bundle(backup, &backup->head.bundle), &bundle, error) < 0)
		return command_fail(collector->ctl, COMMAND_FAILED, "%s", error);
	CLEANUP(json_drop) json_t *absent = list_absent_gtms(collector, &bundle);
	if (!absent)
		return command_fail(collector->ctl, COMMAND_FAILED, "out of memory");
	collector->lacks_gtm = json_array_size(absent) > 0;
	int r = collector->lacks_gtm ? revision_zones_unpack(&tree, &bundle) : 0;
	if (r < 0)
		return command_fail(collector->ctl, COMMAND_FAILED,
				    "cannot unpack the revision: %s; check TMPDIR", err_text(r));
	JSON_EACH (gtm, absent) {
		if (require_zones_of(collector, &tree, gtm) != COMMAND_OK)
			return COMMAND_FAILED;
	}
	return require_zones_of_unknown_gtms(collector, &bundle);
}
