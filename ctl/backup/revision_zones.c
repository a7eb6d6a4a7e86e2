/* SPDX-License-Identifier: Apache-2.0
 *
 * revision_zones: composes the files as a GTM does, from a stand-in for its local file. The tables
 * have only the keys that matter here; gtm/conf/gtm_conf.c has the real ones.
 */
#include "ctl/backup/revision_zones.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/conf/conf_layers.h"

struct outline {
	struct outline_node {
		const char *name, *region, *zone;
	} node;
	struct outline_dns {
		struct outline_zone {
			const char *name;
			struct outline_feature {
				bool set;
				const char *policy; /* a table needs a key */
			} update, dnssec;
		} * zones;
		size_t n_zones;
	} dns;
	const char *cluster, *state_directory;
	struct conf_layer_keys layers;
};

/* clang-format off */
#define OUTLINE_STRING(type_, field_) CONF_STRING(struct type_, field_, CONF_OPTIONAL, CONF_NO_INITIAL, "")
#define OUTLINE_TABLE(type_, ...) .name = #type_, .struct_size = sizeof(struct type_), .keys = (const struct conf_key[]){ __VA_ARGS__, CONF_END }
static const struct conf_section outline_feature = { OUTLINE_TABLE(outline_feature, OUTLINE_STRING(outline_feature, policy)) };
static const struct conf_section outline_node = { OUTLINE_TABLE(outline_node,
	OUTLINE_STRING(outline_node, name), OUTLINE_STRING(outline_node, region), OUTLINE_STRING(outline_node, zone)) };
static const struct conf_section outline_zone = { OUTLINE_TABLE(outline_zone,
	CONF_STRING(struct outline_zone, name, CONF_REQUIRED, CONF_NO_INITIAL, ""),
	CONF_SECTION_OPTIONAL(struct outline_zone, update, &outline_feature, ""),
	CONF_SECTION_OPTIONAL(struct outline_zone, dnssec, &outline_feature, "")) };
static const struct conf_section outline_dns = { OUTLINE_TABLE(outline_dns,
	{ .name = "zones", .type = CONF_TYPE_LIST, CONF_AT(struct outline_dns, zones), .n_offset = offsetof(struct outline_dns, n_zones),
	  .item = CONF_TYPE_SECTION, .section = &outline_zone, .merges_by_name = true, .allows_single = true }) };
static const struct conf_section outline_root = { OUTLINE_TABLE(outline,
	CONF_SECTION(struct outline, node, &outline_node, CONF_OPTIONAL, ""),
	CONF_SECTION(struct outline, dns, &outline_dns, CONF_OPTIONAL, ""),
	OUTLINE_STRING(outline, cluster), OUTLINE_STRING(outline, state_directory), CONF_LAYER_KEYS(struct outline)),
	.layers = &(const struct conf_layers){ "gtm.yaml", "dns.listen", "dns.zones", (const char *const[]){ NULL } } };
/* clang-format on */

int revision_zones_unpack(struct temp_tree *tree, const struct bundle *bundle)
{
	int r = temp_tree_create(tree);

	for (size_t i = 0; r == 0 && i < bundle->n_files; i++)
		r = temp_tree_add(tree, "files", &bundle->files[i]);
	return err_pass(r);
}

json_t *revision_zones_read(const struct temp_tree *tree, const char *name, const char *region)
{
	char path[PATH_MAX], dir[PATH_MAX], text[512];
	struct conf *conf;
	void *root;

	snprintf(path, sizeof(path), "%s/local.yaml", tree->dir);
	snprintf(dir, sizeof(dir), "%s/files", tree->dir);
	snprintf(text, sizeof(text),
		 "{node: {name: '%.63s', region: '%.63s'}, cluster: x, state_directory: x, "
		 "rollout: {}}",
		 name, region);
	const struct conf_source source = { path, span_str(text), .skips_unknown_keys = true,
					    .has_revision = true, .revision_dir = dir };
	if (conf_read(&source, &outline_root, &conf, &root) < 0)
		return NULL;
	const struct outline_dns *dns = &((const struct outline *)root)->dns;
	json_t *zones = conf_n_errors(conf) ? NULL : json_object();
	for (size_t i = 0; zones && i < dns->n_zones; i++) {
		const struct outline_zone *zone = &dns->zones[i];

		snprintf(text, sizeof(text), "%.500s%s", zone->name,
			 span_ends(span_str(zone->name), SPAN_LIT(".")) ? "" : ".");
		for (char *at = text; *at; at++)
			*at = (char)tolower((uint8_t)*at);
		if (json_object_set_new(zones, text,
					json_pack("{s:b, s:b}", "dynamic", zone->update.set,
						  "signed", zone->dnssec.set)) < 0)
			json_decref(TAKE(zones));
	}
	conf_free(conf);
	return zones;
}
