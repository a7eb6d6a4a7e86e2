/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx: the entry points of the nginx importer.
 */
#include "ctl/import/nginx.h"

static bool nginx_has_http_server(struct directive *root)
{
	return nginx_own(nginx_own(root, "http") ?: root, "server");
}

static void translate_nginx(struct import *import, const char *file, struct span text)
{
	CLEANUP(json_drop) json_t *maps = json_object(), *logs = json_object();
	CLEANUP(json_drop)
	json_t *pages = json_object(), *zones = json_object(), *certificates = json_object();
	struct nginx nginx = { .import = import,
			       .maps = maps,
			       .logs = logs,
			       .pages = pages,
			       .zones = zones,
			       .certificates = certificates };

	nginx.root = nginx_parse(&nginx, file, text);
	if (!nginx.root)
		return;
	nginx_index(&nginx);
	tree_set_text(import->config, "process.user", nginx_value(nginx.root, "user", NULL));
	NGINX_EACH (user, nginx_own(nginx.root, "user"))
		NGINX_WARN(&nginx, user,
			   "the edge opens access logs, and reloads certificates, as this user, "
			   "whereas nginx does so as root; give the user access to those files");
	nginx_apply(&nginx, nginx.root, NGINX_TO_ROOT, import->config);
	nginx_error_log(&nginx);
	if (nginx.is_fragment)
		nginx_http(&nginx, nginx.root);
	NGINX_EACH (http, nginx_own(nginx.root, "http"))
		nginx_http(&nginx, http);
	NGINX_EACH (stream, nginx_own(nginx.root, "stream"))
		nginx_stream(&nginx, stream);
	tree_set_text(import->config, "forwarded.request_id",
		      nginx.needs_request_id ? "true" : NULL);
	if (tree_get(import->config, "listeners")) {
		(void)nginx_account_block(&nginx, nginx.root);
		nginx_report_unused(&nginx, nginx.root);
	} else if (import->n_errors == 0 || !nginx_has_http_server(nginx.root)) {
		import_report(import, nginx.root, FINDING_ERROR,
			      "no server block is translated; import nginx.conf or a site's file, "
			      "and put single locations into `server { ... }`");
	}
	TABLE_CLEAR(nginx.definitions);
}

static void print_nginx_directives(struct buf *out, enum finding_kind kind)
{
	static const char *const sections[] = { [NGINX_TO_TLS] = "listeners[].tls.",
						[NGINX_TO_POOL_TLS] = "pools[].",
						[NGINX_TO_TCP] = "listeners[]." };
	CLEANUP(buf_fini) struct buf keys;

	buf_init(&keys, IMPORT_MAX_WORD_BYTES);
	for (const struct nginx_rule *rule = nginx_rules; rule->names; rule++) {
		struct span rest = span_str(rule->text), key;
		const char *section = sections[rule->group] ? sections[rule->group] : "";
		buf_reset(&keys);
		while (rule->group && span_cut(&rest, ' ', &key))
			buf_printf(&keys, "%s`%s%.*s`", keys.len ? ", " : "", section,
				   SPAN_FMT(key));
		if (rule->kind == kind)
			import_print_row(out, rule->names, keys.len ? buf_text(&keys) : rule->text);
	}
}

const struct importer nginx_importer = { .name = "nginx",
					 .translate = translate_nginx,
					 .print_directives = print_nginx_directives };
