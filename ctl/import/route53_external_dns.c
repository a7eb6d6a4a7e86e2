/* SPDX-License-Identifier: Apache-2.0
 *
 * route53_external_dns: external-dns gives each record that it owns a TXT record with the same
 * routing policy. Its name depends on options (prefix, suffix, wildcard replacement), so it is
 * recognized by its value. An encrypted value can only be guessed, and is therefore never dropped.
 */
#include <ctype.h>

#include "ctl/import/route53.h"

/* Base64 of an AES-GCM nonce and tag, and a gzip stream of the labels. */
enum { MIN_ENCRYPTED_BYTES = 100 };

static bool is_ownership_value(const char *value)
{
	return span_starts(span_str(value), SPAN_LIT("\"heritage=external-dns,"));
}

static bool may_be_encrypted_ownership(const char *value)
{
	size_t n = 0;

	for (; *value; value++) {
		if (isalnum((uint8_t)*value) || strchr("+/=", *value))
			n++;
		else if (!strchr("\" ", *value))
			return false;
	}
	return n >= MIN_ENCRYPTED_BYTES && n % 4 == 0;
}

/* `identifiers` has those of the other types' sets. */
static void classify_txt_group(struct route53_group *group, const json_t *identifiers)
{
	size_t n = 0, n_plain = 0, n_encrypted = 0;

	EACH_SET (group, set) {
		if (set->alias)
			return;
		for (size_t i = 0; i < set->n_values; i++, n++) {
			n_plain += is_ownership_value(set->values[i]);
			n_encrypted += json_object_get(identifiers, set->identifier) &&
				       may_be_encrypted_ownership(set->values[i]);
		}
	}
	group->has_ownership = n_plain || n_encrypted;
	group->is_only_ownership = n_plain == n;
}

/* Leaves one simple set with the other values, which had to share the routing policy. */
static void merge_txt_sets(struct route53 *r53, struct route53_group *group)
{
	CLEANUP(json_drop) json_t *seen = json_object();
	struct route53_set *first = group->sets;
	size_t n = 0, n_others = 0, fewest = SIZE_MAX;

	EACH_SET (group, set)
		n += set->n_values;
	const char **values = import_alloc(&r53->import, n * sizeof(*values));
	n = 0;
	EACH_SET (group, set) {
		size_t n_own = 0;

		for (size_t i = 0; values && i < set->n_values; i++) {
			const char *value = set->values[i];
			bool is_other = !may_be_encrypted_ownership(value);

			if (is_ownership_value(value))
				continue;
			n_own += is_other;
			if (json_object_get(seen, value))
				continue;
			(void)json_object_set_new_nocheck(seen, value, json_null());
			values[n++] = value;
			n_others += is_other;
		}
		fewest = n_own ? MIN(fewest, n_own) : fewest;
		first->ttl_s = MIN(first->ttl_s, set->ttl_s);
	}
	*first = (struct route53_set){ .group = group,
				       .line = first->line,
				       .route = "",
				       .values = values,
				       .n_values = n,
				       .ttl_s = first->ttl_s };
	group->policy = ROUTE53_SIMPLE;
	group->n_sets = 1;
	group->is_merged = true;
	if (fewest < n_others)
		route53_report(r53, first, FINDING_WARNING,
			       "its sets have different values, and every client now gets all of "
			       "them; remove those that conflict, such as a second SPF record");
}

void route53_merge_ownership(struct route53 *r53)
{
	CLEANUP(json_drop) json_t *identifiers = json_object();

	EACH_GROUP (r53, group) {
		EACH_SET (group, set) {
			if (set->identifier && strcmp(group->type, "TXT") != 0)
				(void)json_object_set_new(identifiers, set->identifier,
							  json_null());
		}
	}
	EACH_GROUP (r53, group) {
		if (!group->is_omitted && strcmp(group->type, "TXT") == 0)
			classify_txt_group(group, identifiers);
		if (group->has_ownership && group->policy != ROUTE53_SIMPLE)
			merge_txt_sets(r53, group);
	}
}
