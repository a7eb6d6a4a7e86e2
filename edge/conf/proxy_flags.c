/* SPDX-License-Identifier: Apache-2.0
 *
 * proxy_flags: every value from the command line is written as a quoted string, and paths are made
 * absolute, so the printed file means the same in any directory.
 */
#include "edge/conf/proxy_flags.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/conf/edge_conf.h"
#include "edge/conf/site_url.h"
#include "edge/route/route_lookup.h"

#define LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"

enum { HTTP_PORT = 80, HTTPS_PORT = 443, MAX_CERTIFICATE_NAME_BYTES = 100, PASSWD_BYTES = 16384 };

/* clang-format off */
const struct cli_flag proxy_flag_table[N_PROXY_FLAGS + 1] = {
	[PROXY_FLAG_FROM]            = { "from", "ADDRESS", "Where clients connect. :8080, 127.0.0.1:8080 and\nhttp://example.com serve HTTP. example.com serves\nHTTPS with a certificate from Let's Encrypt." },
	[PROXY_FLAG_TO]              = { "to", "ORIGIN", "Where requests go: :8000, HOST:PORT, http://HOST,\nhttps://HOST or unix:/PATH. For gRPC, write\ngrpc://HOST:PORT, or grpcs:// with TLS. Repeat it\nto balance the load over several origins." },
	[PROXY_FLAG_USER]            = { "user", "NAME", "Drop root privileges after binding the ports." },
	[PROXY_FLAG_STATE_DIRECTORY] = { "state-directory", "DIR", "Where certificates are stored. The default is\n~/.local/state/meridian-edge." },
	[PROXY_FLAG_AGREE_TO_TERMS]  = { "agree-to-terms", NULL, "Accept the CA's terms of service. HTTPS needs it." },
	[PROXY_FLAG_CONTACT]         = { "acme-contact", "EMAIL", "The email address of the ACME account." },
	[PROXY_FLAG_DIRECTORY]       = { "acme-directory", "URL", "The ACME directory of another CA." },
	[PROXY_FLAG_DIRECTORY_CA]    = { "acme-directory-ca", "FILE", "The only CAs to trust for that URL." },
	[PROXY_FLAG_ROOTS]           = { "acme-roots", "FILE", "The root CAs of a staging or private CA." },
	[PROXY_FLAG_HTTP_PORT]       = { "acme-http-port", "PORT", "The port for HTTP-01 challenges and the redirect\nto HTTPS. The default is 80." },
};
/* clang-format on */

struct proxy_plan {
	const char *values[N_PROXY_FLAGS]; /* NULL: absent; "" for a flag without a value */
	const char *origins[ROUTE_MAX_ORIGINS];
	size_t n_origins;
	struct site_url from;
	bool is_tls, is_loopback;
	uint64_t http_port;
	char state_dir[PATH_MAX]; /* the default */
	struct buf *yaml, *error;
};

__attribute__((format(printf, 2, 3))) static bool plan_refuse(const struct proxy_plan *plan,
							      const char *fmt, ...)
{
	char text[1024];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	buf_add_str(plan->error, text);
	return false;
}

/* ---- reading the flags ---- */

/* UTF-8 without control characters, or the separators that YAML reads as line breaks. */
static bool is_one_line_of_text(const char *text)
{
	CLEANUP(json_drop) json_t *utf8 = json_string(text);

	for (const uint8_t *at = (const uint8_t *)text; utf8 && *at; at++) {
		if (*at < ' ' || *at == 0x7f || (at[0] == 0xc2 && at[1] < 0xa0))
			return false;
	}
	return utf8 && !strstr(text, "\u2028") && !strstr(text, "\u2029");
}

static bool plan_take_flag(struct proxy_plan *plan, const struct cli_argument *arg)
{
	const char *name = proxy_flag_table[arg->flag].name;

	if (arg->value && (!arg->value[0] || strncmp(arg->value, "--", 2) == 0))
		return plan_refuse(plan, "--%s needs a value: write --%s %s", name, name,
				   proxy_flag_table[arg->flag].value_name);
	if (arg->value && !is_one_line_of_text(arg->value))
		return plan_refuse(
			plan, "the value of --%s must be UTF-8 without control characters", name);
	if (arg->flag != PROXY_FLAG_TO && plan->values[arg->flag])
		return plan_refuse(plan, "--%s is given twice; only --to may be repeated", name);
	plan->values[arg->flag] = arg->value ? arg->value : "";
	if (arg->flag != PROXY_FLAG_TO)
		return true;
	if (plan->n_origins == ROUTE_MAX_ORIGINS)
		return plan_refuse(plan, "--to is limited to %d origins; use a file with `pools`",
				   ROUTE_MAX_ORIGINS);
	plan->origins[plan->n_origins++] = arg->value;
	return true;
}

static bool site_host_matches(const struct site_url *url, const char *pattern)
{
	return url->kind == SITE_NAME && fnmatch(pattern, url->host, FNM_EXTMATCH) == 0;
}

static bool plan_read_from(struct proxy_plan *plan)
{
	const char *text = plan->values[PROXY_FLAG_FROM];
	struct site_url *from = &plan->from;
	const char *problem = site_url_parse(text, from);

	if (!problem && from->is_http2)
		problem =
			"a listener accepts HTTP/2 and gRPC without this scheme; write it in --to";
	if (problem)
		return plan_refuse(plan, "--from %.300s: %s", text, problem);
	if (site_host_matches(from, "*."))
		from->host[strlen(from->host) - 1] = '\0';
	plan->is_loopback = site_host_matches(from, "?(*.)localhost");
	bool is_domain = from->kind == SITE_NAME && !plan->is_loopback;

	plan->is_tls = from->scheme
			       ? from->scheme == SITE_HTTPS
			       : from->port == HTTPS_PORT || (is_domain && from->port != HTTP_PORT);
	if (!from->port)
		from->port = plan->is_tls ? HTTPS_PORT : HTTP_PORT;
	if (plan->is_tls && (!is_domain || from->host[0] == '*'))
		problem = "HTTPS needs a domain name without a wildcard, such as example.com";
	else if (plan->is_tls && !plan->values[PROXY_FLAG_DIRECTORY] &&
		 site_host_matches(from, "@(!(*.*)|*.@(local|internal|lan|test|home.arpa))"))
		problem = "Let's Encrypt issues certificates only for public domain names";
	return !problem ||
	       plan_refuse(plan,
			   "--from %s: %s. For plain HTTP, write --from http://%s:%u. To use your "
			   "own certificate, write a configuration file",
			   text, problem, from->host,
			   from->port == HTTPS_PORT ? HTTP_PORT : from->port);
}

/* Whether the origin is certainly the edge's own listener. */
static bool plan_is_loop(const struct proxy_plan *plan, const struct site_url *to)
{
	const struct site_url *from = &plan->from;
	bool is_local = to->kind == SITE_NO_HOST || strcmp(to->host, "localhost") == 0 ||
			strcmp(to->host, "127.0.0.1") == 0;

	if (to->kind == SITE_UNIX || from->kind == SITE_UNIX)
		return strcmp(to->host, from->host) == 0;
	if (to->port != from->port && !(plan->is_tls && to->port == plan->http_port))
		return false;
	if (from->kind != SITE_IP)
		return is_local;
	return strcmp(to->host, from->host) == 0 ||
	       (is_local &&
		(strcmp(from->host, "127.0.0.1") == 0 || strcmp(from->host, "0.0.0.0") == 0));
}

static bool plan_read_origins(const struct proxy_plan *plan)
{
	struct site_url first;

	for (size_t i = 0; i < plan->n_origins; i++) {
		char address[SITE_ADDRESS_BYTES];
		struct site_url to;
		const char *problem = site_url_parse_origin(plan->origins[i], &to, address);

		if (!problem && plan_is_loop(plan, &to))
			problem = "the edge itself listens there; give the application's address";
		if (problem) /* a URL with a password is not repeated */
			return plan_refuse(plan, "--to %.300s: %s",
					   strchr(plan->origins[i], '@') ? "URL" : plan->origins[i],
					   problem);
		if (i == 0)
			first = to;
		problem = site_url_mismatch(&first, &to);
		if (problem)
			return plan_refuse(plan, "--to: %s", problem);
	}
	return true;
}

/* `sudo -E` keeps the caller's variables, and root's keys do not belong in that user's home. */
static bool is_own_directory(const char *path, bool may_be_missing)
{
	struct stat st;

	if (!path || path[0] != '/')
		return false;
	return stat(path, &st) == 0 ? st.st_uid == geteuid() : may_be_missing;
}

/* systemd's StateDirectory=, or else the XDG Base Directory Specification. */
static bool plan_default_state_dir(struct proxy_plan *plan)
{
	const char *unit = getenv("STATE_DIRECTORY"), *xdg = getenv("XDG_STATE_HOME");
	const char *home = getenv("HOME");
	struct passwd entry, *found = NULL;
	char text[PASSWD_BYTES], *dir = plan->state_dir;

	if (!is_own_directory(home, false)) {
		(void)getpwuid_r(geteuid(), &entry, text, sizeof(text), &found);
		home = found ? found->pw_dir : NULL;
	}
	if (unit && unit[0] == '/')
		snprintf(dir, PATH_MAX, "%.*s", (int)strcspn(unit, ":"), unit);
	else if (is_own_directory(xdg, geteuid() != 0))
		snprintf(dir, PATH_MAX, "%s/meridian-edge", xdg);
	else if (is_own_directory(home, false))
		snprintf(dir, PATH_MAX, "%s/.local/state/meridian-edge", home);
	plan->values[PROXY_FLAG_STATE_DIRECTORY] = dir;
	return (dir[0] && is_one_line_of_text(dir)) ||
	       plan_refuse(plan, "this user has no home directory in which to store certificates; "
				 "add --state-directory DIR");
}

static bool plan_read_acme(struct proxy_plan *plan)
{
	const char *from = plan->values[PROXY_FLAG_FROM],
		   *port = plan->values[PROXY_FLAG_HTTP_PORT];

	for (int i = PROXY_FLAG_AGREE_TO_TERMS; !plan->is_tls && i < N_PROXY_FLAGS; i++) {
		if (plan->values[i])
			return plan_refuse(
				plan,
				"--%s has no effect, because --from %s serves plain HTTP; "
				"remove it, or write a domain name such as example.com",
				proxy_flag_table[i].name, from);
	}
	if (!plan->is_tls)
		return true;
	if (!plan->values[PROXY_FLAG_AGREE_TO_TERMS])
		return plan_refuse(
			plan,
			"--from %s needs a certificate. Read the terms of service of %s, "
			"and add --agree-to-terms. For plain HTTP, begin the address "
			"with http://",
			from,
			plan->values[PROXY_FLAG_DIRECTORY]
				? "the CA"
				: "Let's Encrypt (https://letsencrypt.org/repository/)");
	if (port &&
	    (!span_to_u64(span_str(port), UINT16_MAX, &plan->http_port) || !plan->http_port))
		return plan_refuse(plan, "--acme-http-port %s: the port must be from 1 to 65535",
				   port);
	if (plan->http_port == plan->from.port)
		return plan_refuse(plan,
				   "--from %s: port %u is needed for HTTP-01 challenges; change "
				   "this port or --acme-http-port",
				   from, plan->from.port);
	if (plan->values[PROXY_FLAG_STATE_DIRECTORY])
		return true;
	if (plan->values[PROXY_FLAG_USER])
		return plan_refuse(plan, "--user needs --state-directory DIR, where that user can "
					 "store certificates");
	return plan_default_state_dir(plan);
}

/* ---- writing the file ---- */

static void plan_add_escaped(const struct proxy_plan *plan, const char *text)
{
	for (; *text; text++) {
		if (*text == '"' || *text == '\\')
			buf_add_byte(plan->yaml, '\\');
		buf_add_byte(plan->yaml, (uint8_t)*text);
	}
}

static void plan_add_quoted(const struct proxy_plan *plan, const char *before, const char *text,
			    const char *after)
{
	if (!text)
		return;
	buf_printf(plan->yaml, "%s\"", before);
	plan_add_escaped(plan, text);
	buf_printf(plan->yaml, "\"%s", after);
}

static void plan_add_path(const struct proxy_plan *plan, const char *before, enum proxy_flag flag)
{
	const char *path = plan->values[flag];

	if (!path)
		return;
	CLEANUP(free_drop) char *dir = path[0] == '/' ? NULL : getcwd(NULL, 0);

	buf_printf(plan->yaml, "%s\"", before);
	if (dir && is_one_line_of_text(dir)) {
		plan_add_escaped(plan, dir);
		buf_add_str(plan->yaml, dir[1] ? "/" : "");
	}
	plan_add_escaped(plan, path);
	buf_add_str(plan->yaml, "\"\n");
}

static void plan_add_http_listener(const struct proxy_plan *plan)
{
	const struct site_url *from = &plan->from;
	const char *host = from->kind == SITE_IP ? from->host : "";

	if (from->kind == SITE_UNIX)
		plan_add_quoted(plan, "listeners:\n  - ", from->host, "\n");
	else
		buf_printf(plan->yaml, "listeners:\n  - \"%s:%u\"\n",
			   plan->is_loopback ? "127.0.0.1" : host, from->port);
}

/* The certificate's files have its name, so several domains can share a state directory. */
static void plan_add_https(const struct proxy_plan *plan)
{
	const char *host = plan->from.host, *directory = plan->values[PROXY_FLAG_DIRECTORY];
	char name[SITE_HOST_BYTES];

	if (strlen(host) <= MAX_CERTIFICATE_NAME_BYTES)
		snprintf(name, sizeof(name), "%s", host);
	else
		snprintf(name, sizeof(name), "%016" PRIx64, hash_fixed(span_str(host), 0));
	plan_add_quoted(plan, "acme:\n  directory: ", directory ? directory : LETS_ENCRYPT,
			"\n  agree_to_terms: true\n");
	plan_add_quoted(plan, "  contact: ", plan->values[PROXY_FLAG_CONTACT], "\n");
	plan_add_path(plan, "  directory_ca: ", PROXY_FLAG_DIRECTORY_CA);
	plan_add_path(plan, "  roots: ", PROXY_FLAG_ROOTS);
	buf_printf(plan->yaml,
		   "  certificates:\n"
		   "    - {name: \"%1$s\", hosts: [\"%2$s\"]}\n"
		   "listeners:\n"
		   "  - \":%3$u\"\n"
		   "  - address: \":%4$u\"\n"
		   "    tls:\n"
		   "      certificates: [{acme: \"%1$s\"}]\n",
		   name, host, (unsigned)plan->http_port, plan->from.port);
}

/* In the form that `pools[].origins` also accepts, unless the scheme is needed. */
static void plan_add_origin(const struct proxy_plan *plan, const char *before, const char *text)
{
	char address[SITE_ADDRESS_BYTES];
	struct site_url to;
	bool is_plain = !site_url_parse_origin(text, &to, address) && !*site_url_prefix(&to);

	plan_add_quoted(plan, before, is_plain ? address : text, "");
}

static void plan_add_service(const struct proxy_plan *plan)
{
	const struct site_url *from = &plan->from;
	struct buf *yaml = plan->yaml;

	buf_add_str(yaml, "services:\n  - ");
	if (from->kind == SITE_NAME && strcmp(from->host, "localhost") != 0)
		plan_add_quoted(plan, "hosts: [", from->host, "]\n    ");
	if (plan->is_tls && from->port == HTTPS_PORT)
		buf_add_str(yaml, "https_only: true\n    ");
	buf_add_str(yaml, "routes:\n");
	if (plan->is_tls && from->port != HTTPS_PORT)
		buf_printf(yaml,
			   "      - match: {scheme: http}\n"
			   "        redirect: {status: 308, scheme: https, host: \"%s:%u\"}\n",
			   from->host, from->port);
	buf_add_str(yaml, plan->n_origins > 1 ? "      - proxy: [" : "      - proxy: ");
	for (size_t i = 0; i < plan->n_origins; i++)
		plan_add_origin(plan, i ? ", " : "", plan->origins[i]);
	buf_add_str(yaml, plan->n_origins > 1 ? "]\n" : "\n");
}

bool proxy_flags_generate(const struct cli_argument *args, size_t n, struct buf *yaml,
			  struct buf *error)
{
	struct proxy_plan plan = { .http_port = HTTP_PORT, .yaml = yaml, .error = error };

	for (size_t i = 0; i < n; i++) {
		if (!plan_take_flag(&plan, &args[i]))
			return false;
	}
	if (!plan.values[PROXY_FLAG_FROM] || !plan.n_origins)
		return plan_refuse(&plan,
				   "--%s is missing; write, for example, --from :8080 --to :8000",
				   plan.values[PROXY_FLAG_FROM] ? "to" : "from");
	if (!plan_read_from(&plan) || !plan_read_acme(&plan) || !plan_read_origins(&plan))
		return false;
	plan_add_quoted(&plan, "process: {user: ", plan.values[PROXY_FLAG_USER], "}\n");
	plan_add_path(&plan, "state_directory: ", PROXY_FLAG_STATE_DIRECTORY);
	if (plan.is_tls)
		plan_add_https(&plan);
	else
		plan_add_http_listener(&plan);
	plan_add_service(&plan);
	if (memmem(yaml->at, yaml->len, "${", 2))
		buf_add_str(yaml, "interpolate: false\n");
	return !yaml->failed || plan_refuse(&plan, "out of memory");
}
