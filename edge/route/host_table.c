/* SPDX-License-Identifier: Apache-2.0
 *
 * host_table: names and wildcards are in hash tables. A lookup tries the name, each parent domain
 * (`*.b.example`, `*.example`), then each sequence of leading labels (`a.b.*`, `a.*`). A name leads
 * to a list of services, which have different listeners.
 */
#include "edge/route/host_table.h"

#include <ctype.h>

#include "core/base/arena.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

enum { MAX_HOST_BYTES = 256 };

/* In order of precedence. */
struct host_owner {
	struct host_owner *next;
	const struct service *service;
	struct regex *regex; /* owned; only in host_table.regexes */
};

struct host_name {
	UT_hash_handle hh;
	struct span name; /* a wildcard lacks its asterisk: ".example.com", "www.example." */
	struct host_owner *owners;
};

struct host_table {
	struct arena arena;
	struct host_name *exact, *leading, *trailing;
	struct host_owner *regexes, **regexes_end, *defaults;
};

bool service_uses_listener(const struct service_conf *service, struct span listener)
{
	for (size_t i = 0; i < service->n_listeners; i++) {
		if (span_eq(span_str(service->listeners[i]), listener))
			return true;
	}
	return service->n_listeners == 0;
}

/* ---- building ---- */

int host_table_new(struct host_table **ret_table)
{
	struct host_table *table = calloc(1, sizeof(*table));

	if (!table)
		return err_new(-ENOMEM);
	arena_init(&table->arena, SIZE_MAX / 2); /* bounded by the configuration */
	table->regexes_end = &table->regexes;
	*ret_table = table;
	return 0;
}

void host_table_free(struct host_table *table)
{
	if (!table)
		return;
	TABLE_CLEAR(table->exact);
	TABLE_CLEAR(table->leading);
	TABLE_CLEAR(table->trailing);
	for (struct host_owner *owner = table->regexes; owner; owner = owner->next)
		regex_free(owner->regex);
	arena_fini(&table->arena);
	free(table);
}

/* An explicit host goes before the nginx forms, which imply it. */
static int host_owner_add(struct host_table *table, struct host_owner **list,
			  const struct service *service, bool is_explicit)
{
	struct host_owner *owner = ARENA_NEW(&table->arena, struct host_owner);

	if (!owner)
		return err_new(-ENOMEM);
	while (!is_explicit && *list)
		list = &(*list)->next;
	*owner = (struct host_owner){ .next = *list, .service = service };
	*list = owner;
	return 0;
}

static struct host_name *host_name_in(struct host_name *names, struct span text)
{
	struct host_name *name;

	TABLE_FIND(names, text, name);
	return name;
}

static int host_name_add(struct host_table *table, struct host_name **names, struct span text,
			 const struct service *service, bool is_explicit)
{
	uint8_t *lower = arena_take_bytes(&table->arena, text.len);

	if (!lower)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < text.len; i++)
		lower[i] = (uint8_t)tolower(text.at[i]);
	text = span_of(lower, text.len);
	struct host_name *name = host_name_in(*names, text);
	if (!name) {
		name = ARENA_NEW(&table->arena, struct host_name);
		if (!name)
			return err_new(-ENOMEM);
		name->name = text;
		if (!TABLE_ADD(*names, name->name, name))
			return err_new(-ENOMEM);
	}
	return err_pass(host_owner_add(table, &name->owners, service, is_explicit));
}

static int host_regex_add(struct host_table *table, struct span pattern,
			  const struct service *service)
{
	char reterr[REGEX_ERROR_BYTES];
	int r = host_owner_add(table, table->regexes_end, service, true);

	if (r < 0)
		return err_pass(r);
	struct host_owner *owner = *table->regexes_end;
	table->regexes_end = &owner->next;
	return err_pass(regex_new_caseless(pattern, &owner->regex, reterr));
}

static int host_pattern_add(struct host_table *table, struct span host,
			    const struct service *service)
{
	if (span_eq(host, SPAN_LIT("*")) || span_eq(host, SPAN_LIT("_")))
		return host_owner_add(table, &table->defaults, service, host.at[0] == '*');
	if (span_starts(host, SPAN_LIT("~")))
		return host_regex_add(table, span_from(host, 1), service);
	if (span_starts(host, SPAN_LIT("*.")))
		return host_name_add(table, &table->leading, span_from(host, 1), service, true);
	if (span_ends(host, SPAN_LIT(".*")))
		return host_name_add(table, &table->trailing, span_first(host, host.len - 1),
				     service, true);
	if (!span_starts(host, SPAN_LIT(".")))
		return host_name_add(table, &table->exact, host, service, true);
	int r = host_name_add(table, &table->leading, host, service, false);
	return r < 0 ? r : host_name_add(table, &table->exact, span_from(host, 1), service, false);
}

int host_table_add(struct host_table *table, const struct service *service)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < service->conf->n_hosts; i++)
		r = host_pattern_add(table, span_str(service->conf->hosts[i]), service);
	return err_pass(r);
}

/* ---- lookup ---- */

static const struct service *host_owner_find(const struct host_owner *owner, struct span listener)
{
	while (owner && !service_uses_listener(owner->service->conf, listener))
		owner = owner->next;
	return owner ? owner->service : NULL;
}

static const struct service *host_name_find(struct host_name *names, struct span text,
					    struct span listener)
{
	struct host_name *name;

	TABLE_FIND(names, text, name);
	return name ? host_owner_find(name->owners, listener) : NULL;
}

/* An asterisk matches at least one byte. */
static const struct service *host_wildcard_find(const struct host_table *table, struct span host,
						struct span listener)
{
	const struct service *service = NULL;

	for (size_t at = 1; table->leading && !service && at < host.len; at++) {
		if (host.at[at] == '.')
			service = host_name_find(table->leading, span_from(host, at), listener);
	}
	for (size_t len = host.len - 1; table->trailing && !service && len > 0; len--) {
		if (host.at[len - 1] == '.')
			service = host_name_find(table->trailing, span_first(host, len), listener);
	}
	return service;
}

const struct service *host_table_find(const struct host_table *table, struct span host,
				      struct span listener, struct regex_scratch *scratch)
{
	if (host.len == 0 || host.len > MAX_HOST_BYTES)
		return host_owner_find(table->defaults, listener);
	const struct service *service = host_name_find(table->exact, host, listener);
	if (!service)
		service = host_wildcard_find(table, host, listener);
	if (service)
		return service;
	for (const struct host_owner *owner = table->regexes; owner; owner = owner->next) {
		if (!service_uses_listener(owner->service->conf, listener))
			continue;
		enum regex_outcome outcome = regex_match(owner->regex, scratch, host, NULL);
		/* At the step limit, a later service might lack the guards of this one. */
		if (outcome != REGEX_NO_MATCH)
			return outcome == REGEX_MATCH ? owner->service : NULL;
	}
	return host_owner_find(table->defaults, listener);
}
