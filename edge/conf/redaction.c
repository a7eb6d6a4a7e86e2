/* SPDX-License-Identifier: Apache-2.0
 *
 * redaction: merges the settings of all logs and guards.
 */
#include "edge/conf/redaction.h"

enum { JWT_N_SOURCES = 3 }; /* `header`, `query` and `cookie` */

/* Skips NULL, which an absent key has. */
static void append_names(const char **list, size_t *len, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (names[i])
			list[(*len)++] = names[i];
	}
}

/* A name that is secret for one log or guard is secret in all logs. */
static struct secret_names collect_secret_names(struct conf *conf, const struct edge_conf *edge)
{
	size_t n_words = 1, n_parts = 1;

	for (size_t i = 0; i < edge->n_access_logs; i++)
		n_words += edge->access_logs[i].n_secrets;
	for (size_t i = 0; i < edge->n_guards; i++) {
		n_words += JWT_N_SOURCES;
		n_parts += edge->guards[i].waf.n_masked;
	}
	struct secret_names names = { .words = conf_alloc(conf, n_words * sizeof(char *)),
				      .parts = conf_alloc(conf, n_parts * sizeof(char *)) };
	if (!names.words || !names.parts) {
		conf_error(conf, &edge->access_logs, "out of memory");
		return names;
	}
	for (size_t i = 0; i < edge->n_access_logs; i++)
		append_names(names.words, &names.n_words, edge->access_logs[i].secrets,
			     edge->access_logs[i].n_secrets);
	for (size_t i = 0; i < edge->n_guards; i++) {
		const struct guard_conf *guard = &edge->guards[i];
		const char *const sources[JWT_N_SOURCES] = { guard->jwt.header, guard->jwt.query,
							     guard->jwt.cookie };

		append_names(names.words, &names.n_words, sources, JWT_N_SOURCES);
		append_names(names.parts, &names.n_parts, guard->waf.masked, guard->waf.n_masked);
	}
	return names;
}

void redaction_derive(struct conf *conf, struct edge_conf *edge)
{
	const struct secret_names names = collect_secret_names(conf, edge);

	edge->secret_names = names;
	for (size_t i = 0; i < edge->n_access_logs; i++)
		edge->log.truncate_addresses |= edge->access_logs[i].redact.truncate_addresses;
	for (size_t i = 0; i < edge->n_access_logs; i++) {
		struct redact_conf *redact = &edge->access_logs[i].redact;

		redact->names = names;
		if (!conf_is_set(conf, &redact->truncate_addresses))
			redact->truncate_addresses = edge->log.truncate_addresses;
	}
	for (size_t i = 0; i < edge->n_guards; i++)
		edge->guards[i].waf.redact =
			(struct redact_conf){ .names = names,
					      .truncate_addresses = edge->log.truncate_addresses };
}
