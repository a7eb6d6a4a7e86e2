/* SPDX-License-Identifier: Apache-2.0
 *
 * access_build: rules of access out of the configuration, and the files that they name.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/access_priv.h"

enum { MAX_FILE_BYTES = 256 << 20 };

int access_rules_make(struct guard_make *make);

/* ---- configuration ---- */

static const struct access_entry *entry_before(const struct guard_make *make, const char *name)
{
	struct guard_rule *rule = guard_before(make, &access_kind, 0);
	const struct access *before = rule ? CONTAINER_OF(rule, struct access, rule) : NULL;

	for (size_t i = 0; before && i < before->n; i++) {
		if (strcmp(before->entries[i].conf->name, name) == 0)
			return &before->entries[i];
	}
	return NULL;
}

static int lists_make(struct guard_make *make, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;
	const struct access_entry *before = entry_before(make, conf->name);
	int r = 0;

	entry->lists = calloc(conf->n_lists + 1, sizeof(struct kept *));
	if (!entry->lists)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < conf->n_lists; i++) {
		const struct kept_setup setup = { .read = client_list_read,
						  .file = conf->lists[i],
						  .max_bytes = MAX_FILE_BYTES };
		make->place = &conf->lists[i];
		r = kept_new(&setup, before && i < before->conf->n_lists ? before->lists[i] : NULL,
			     &entry->lists[i], make->text);
	}
	return err_pass(r);
}

static int countries_make(struct guard_make *make, struct access *access,
			  struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	if (!conf->n_countries)
		return 0;
	access->countries = make->countries;
	entry->countries = calloc(conf->n_countries, sizeof(*entry->countries));
	if (!entry->countries)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_countries; i++) {
		bool unknown = strcmp(conf->countries[i], "ZZ") == 0;
		entry->countries[i] =
			unknown ? COUNTRY_UNKNOWN : country_code_of(conf->countries[i]);
	}
	return 0;
}

static int headers_make(struct guard_make *make, struct access_entry *entry)
{
	const struct access_conf *conf = entry->conf;

	if (!conf->n_headers)
		return 0;
	entry->match_conf =
		(struct match_conf){ .headers = conf->headers, .n_headers = conf->n_headers };
	return err_pass(match_new(&entry->match_conf, &entry->match, &make->place, make->text));
}

/* Strips the colons. The fingerprints have already been validated. */
static int fingerprints_make(struct access_entry *entry)
{
	const struct access_certificate_conf *conf = &entry->conf->certificate;

	entry->fingerprints = calloc(conf->n_fingerprints + 1, sizeof(*entry->fingerprints));
	if (!entry->fingerprints)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_fingerprints; i++) {
		size_t n = 0;
		for (const char *at = conf->fingerprints[i]; *at && n < FINGERPRINT_BYTES; at++) {
			if (*at != ':')
				entry->fingerprints[i][n++] = *at;
		}
	}
	return 0;
}

static int entry_make(struct guard_make *make, struct access *access, struct access_entry *entry)
{
	entry->mark = guard_mark(make, entry->conf->name, entry->conf->dry_run);
	if (!entry->mark)
		return err_new(-ENOMEM);
	int r = 0;
	if (entry->conf->n_clients)
		r = prefix_set_new(entry->conf->clients, entry->conf->n_clients, &entry->clients);
	if (r == 0)
		r = lists_make(make, entry);
	if (r == 0)
		r = countries_make(make, access, entry);
	if (r == 0)
		r = headers_make(make, entry);
	return r < 0 ? err_pass(r) : err_pass(fingerprints_make(entry));
}

void access_free(struct guard_rule *rule)
{
	struct access *access = CONTAINER_OF(rule, struct access, rule);

	for (size_t i = 0; i < access->n; i++) {
		struct access_entry *entry = &access->entries[i];
		prefix_set_free(entry->clients);
		for (size_t j = 0; entry->lists && j < entry->conf->n_lists; j++)
			kept_unref(entry->lists[j]);
		free(entry->lists);
		free(entry->countries);
		match_free(entry->match);
		free(entry->fingerprints);
	}
	free(access);
}

int access_rules_make(struct guard_make *make)
{
	size_t n = make->conf->n_access;
	struct access *access;
	int r = 0;

	if (n == 0)
		return 0;
	access = calloc(1, sizeof(*access) + n * sizeof(access->entries[0]));
	if (!access)
		return err_new(-ENOMEM);
	access->rule = (struct guard_rule){ .kind = &access_kind, .stage = GUARD_STAGE_ACCESS };
	access->n = n;
	for (size_t i = 0; r == 0 && i < n; i++) {
		access->entries[i].conf = &make->conf->access[i];
		r = entry_make(make, access, &access->entries[i]);
	}
	if (r < 0) {
		access_free(&access->rule);
		return err_pass(r);
	}
	make->place = NULL;
	return err_pass(guard_add(make, &access->rule));
}
