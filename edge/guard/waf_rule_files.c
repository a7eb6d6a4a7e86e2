/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_rule_files: loads the built-in rules, the OWASP Core Rule Set (CRS) and the configured files.
 * CRS 4 renamed variables of 3.3; the built-in rules set both names, and each version reads its
 * own.
 */
#include "edge/guard/waf_rule_files.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "edge/guard/lines.h"
#include "edge/guard/waf_regex.h"
#include "edge/guard/waf_rule_warnings.h"
#include "edge/guard/waf_upload.h"

enum { RETERR_BYTES = 160, MAX_FILE_BYTES = 4 << 20 };

/* Built-in rules have ids from 8500000. The number of arguments is limited, because the cost of
 * inspection grows faster than linearly with it. The first value of a setting wins, so a
 * file cannot turn the engine off. */
static const char basics[] =
	"SecRuleEngine On\n"
	"SecRequestBodyAccess On\n"
	"SecAuditEngine Off\n"
	"SecRequestBodyJsonDepthLimit 64\n"
	"SecArgumentsLimit 1000\n"
	"SecRule REQUEST_HEADERS:Content-Type \"^(?:application(?:/soap\\+|/)|text/)xml\""
	" \"id:8500000,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=XML\"\n"
	"SecRule REQUEST_HEADERS:Content-Type \"^application/(?:[a-z0-9.-]+\\+)?json\""
	" \"id:8500001,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=JSON\"\n"
	"SecRule REQBODY_ERROR \"!@eq 0\" \"id:8500002,phase:2,t:none,log,deny,status:400,"
	"severity:2,msg:'The body does not match its "
	"Content-Type',logdata:'%{reqbody_error_msg}'\"\n"
	"SecRule MULTIPART_STRICT_ERROR \"!@eq 0\" \"id:8500003,phase:2,t:none,log,deny,status:400,"
	"severity:2,msg:'Invalid multipart/form-data body (1 marks the cause): "
	"quoted boundary %{MULTIPART_BOUNDARY_QUOTED}, "
	"space in boundary %{MULTIPART_BOUNDARY_WHITESPACE}, "
	"data before %{MULTIPART_DATA_BEFORE}, data after %{MULTIPART_DATA_AFTER}, "
	"folded header %{MULTIPART_HEADER_FOLDING}, bare LF %{MULTIPART_LF_LINE}, "
	"missing semicolon %{MULTIPART_MISSING_SEMICOLON}, "
	"invalid quoting %{MULTIPART_INVALID_QUOTING}, invalid part %{MULTIPART_INVALID_PART}'\"\n"
	"SecRule &ARGS \"@ge 1000\" \"id:8500004,phase:2,t:none,log,deny,status:400,"
	"severity:2,msg:'Too many arguments to inspect'\"\n";

#define SCORE_CRITICAL                                                                             \
	"setvar:'tx.anomaly_score_pl1=+%{tx.critical_anomaly_score}',"                             \
	"setvar:'tx.inbound_anomaly_score_pl1=+%{tx.critical_anomaly_score}'"

/* The CRS's default methods and content types are too narrow for current sites. */
static const char core_defaults[] =
	"SecAction \"id:8500010,phase:1,nolog,pass,t:none,"
	"setvar:'tx.allowed_methods=GET HEAD POST OPTIONS PUT PATCH DELETE',"
	"setvar:'tx.allowed_request_content_type=|application/x-www-form-urlencoded| "
	"|multipart/form-data| |multipart/related| |text/xml| |application/xml| "
	"|application/soap+xml| |application/json| |application/cloudevents+json| "
	"|application/cloudevents-batch+json| |application/merge-patch+json| "
	"|application/json-patch+json| |application/vnd.api+json| |application/problem+json| "
	"|application/graphql| |application/csp-report| |application/reports+json| "
	"|application/grpc| |application/grpc+proto| |application/grpc-web| "
	"|application/grpc-web+proto| |application/grpc-web-text| |application/octet-stream| "
	"|text/plain|'\"\n"
	"SecRule REQUEST_HEADERS:Content-Type \"@rx ^((?:" UPLOAD_FILE_TYPES "|" UPLOAD_TEXT_TYPES
	")[a-z0-9._-]*) *(?:;|$)\" \"id:8500032,phase:1,nolog,pass,capture,t:none,t:lowercase,"
	"setvar:'tx.allowed_request_content_type=%{tx.allowed_request_content_type} |%{tx.1}|'\"\n"
	/* Java's HTTP clients send this header, with values that encode nothing. */
	"SecRule MULTIPART_PART_HEADERS \"@rx ^content-transfer-encoding:(?! "
	"*(?:binary|[78]bit)\\s*\\z)\" "
	"\"id:8500033,phase:2,nolog,pass,t:none,t:lowercase,setvar:tx.has_encoded_part=1\"\n"
	"SecRule &TX:has_encoded_part \"@eq 0\" "
	"\"id:8500034,phase:2,nolog,pass,t:none,ctl:ruleRemoveById=922120\"\n"
	/* Rule 922110 refuses every charset, because the library's value ends in CRLF. */
	"SecRule MULTIPART_PART_HEADERS \"@rx ^content-type\\s*:(?! *[\\w.+-]+/[\\w.+-]+"
	"(?: *; *charset=(?:utf-8|us-ascii|iso-8859-15?|windows-1252))?\\s*\\z)\" "
	"\"id:8500035,phase:2,nolog,pass,t:none,t:lowercase,setvar:tx.has_unusual_part_type=1\"\n"
	"SecRule &TX:has_unusual_part_type \"@eq 0\" "
	"\"id:8500036,phase:2,nolog,pass,t:none,ctl:ruleRemoveById=922110\"\n"
	/* CRS 3.3 predates HTTP/3: it refuses the version, and expects a Content-Length in a POST.
	 */
	"SecAction \"id:8500030,phase:1,nolog,pass,t:none,"
	"setvar:'tx.allowed_http_versions=HTTP/1.0 HTTP/1.1 HTTP/2 HTTP/2.0 HTTP/3 HTTP/3.0'\"\n"
	"SecRule REQUEST_PROTOCOL \"@streq HTTP/3.0\" "
	"\"id:8500031,phase:1,nolog,pass,t:none,ctl:ruleRemoveById=920180\"\n"
	/* Debian's CRS release predates these attacks. */
	"SecRule ARGS|ARGS_NAMES|REQUEST_URI_RAW|REQUEST_HEADERS|REQUEST_COOKIES "
	"\"@rx (?i)[$][{](?:jndi:|::-|(?:lower|upper|env|sys|date):[^}]{0,40}[}])\" "
	"\"id:8500020,phase:2,pass,log,t:none,t:urlDecodeUni,severity:2,"
	"msg:'Log4j lookup (Log4Shell)',logdata:'%{MATCHED_VAR} found within "
	"%{MATCHED_VAR_NAME}'," SCORE_CRITICAL "\"\n"
	"SecRule REQUEST_BODY \"@rx (?i)<!(?:entity|doctype[^>]{0,200}[[])\" "
	"\"id:8500021,phase:2,pass,log,t:none,severity:2,"
	"msg:'XML entity declaration (XXE)'," SCORE_CRITICAL "\"\n";

#define DEBIAN_SETUP "/etc/modsecurity/crs/crs-setup.conf"
#define DEBIAN_RULES "/usr/share/modsecurity-crs/rules"
#define CRS_BEFORE   "REQUEST-900-EXCLUSION-RULES-BEFORE-CRS.conf"
#define CRS_INIT     "REQUEST-901-INITIALIZATION.conf"
#define CRS_AFTER    "RESPONSE-999-EXCLUSION-RULES-AFTER-CRS.conf"

struct waf_loader {
	const struct waf_lib *lib;
	RulesSet *set;
	struct waf_scan *scan;
	struct waf_regex_watch *watch;
	const void **ret_place;
	char *reterr;
};

struct crs {
	const void *place, *setup_place; /* the configuration values to blame */
	char rules[PATH_MAX], setup[PATH_MAX], setup_directory[PATH_MAX];
};

/* Joins the library's multi-line message into one line. */
static int ruleset_error(const struct waf_loader *loader, const void *place, const char *text)
{
	snprintf(loader->reterr, RETERR_BYTES, "%s", text ? text : "the rules do not compile");
	for (char *at = loader->reterr; *at; at++) {
		if ((unsigned char)*at < ' ')
			*at = ' ';
	}
	*loader->ret_place = place;
	return err_new(-EINVAL);
}

/* Reports why the library refused rules. The library allocated its message with strdup(). */
static int ruleset_lib_error(const struct waf_loader *loader, const void *place,
			     const char *message)
{
	int r = ruleset_error(loader, place, message);

	free((void *)(uintptr_t)message); /* NOLINT(performance-no-int-to-ptr): drops the const */
	return err_pass(r);
}

static int ruleset_add_text(const struct waf_loader *loader, const void *place, const char *text)
{
	const char *error = NULL;

	return loader->lib->msc_rules_add(loader->set, text, &error) < 0
		       ? ruleset_lib_error(loader, place, error)
		       : 0;
}

/* Inserts `more` after each `needle`, unless the byte `except` follows it. */
static void insert_after_each(struct buf *text, struct span needle, struct span more,
			      uint8_t except)
{
	struct buf before = *text;
	struct span rest = span_of(before.at, before.len);
	const uint8_t *at;

	buf_init(text, MAX_FILE_BYTES);
	text->failed = before.failed;
	while (rest.len && (at = memmem(rest.at, rest.len, needle.at, needle.len))) {
		size_t n = (size_t)(at - rest.at) + needle.len;
		buf_add(text, span_first(rest, n));
		rest = span_from(rest, n);
		if (!rest.len || rest.at[0] != except)
			buf_add(text, more);
	}
	buf_add(text, rest);
	buf_fini(&before);
}

/* Loads the changed text of a file. The library cannot find data files relative to a text. */
static int ruleset_add_edited(const struct waf_loader *loader, const void *place, const char *path,
			      struct buf *text)
{
	struct span directory = span_of(path, (size_t)(basename(path) - path));

	insert_after_each(text, SPAN_LIT("FromFile "), directory, '/');
	const char *content = buf_text(text);
	if (!content)
		return ruleset_error(loader, place,
				     "a rule file exceeds the limit of 4 MiB; split it");
	return err_pass(
		ruleset_add_text(loader, place, (const char *)span_skip_bom(span_str(content)).at));
}

static int ruleset_read_error(const struct waf_loader *loader, const void *place, const char *path,
			      int error)
{
	char text[RETERR_BYTES];

	snprintf(text, sizeof(text), "cannot read %.80s (%.30s); check its permissions and size",
		 path, err_text(error));
	return ruleset_error(loader, place, text);
}

static int ruleset_load_file(const struct waf_loader *loader, const void *place, const char *path,
			     enum waf_file kind)
{
	CLEANUP(buf_fini) struct buf text;
	const char *error = NULL;

	buf_init(&text, MAX_FILE_BYTES);
	if (small_file_check_regular(path) < 0) /* the library would block forever on a pipe */
		return ruleset_error(loader, place,
				     "expected a regular file, not a directory, pipe or device");
	int r = small_file_read(path, &text);
	struct span content = r == 0 ? buf_span(&text) : SPAN_NONE;
	loader->scan->has_include |= r < 0;
	if (lines_are_utf16(content))
		return ruleset_error(loader, place, LINES_UTF16);
	waf_scan_file(loader->scan, kind, place, path, content);
	if (kind == WAF_FILE_CRS && r < 0)
		return ruleset_read_error(loader, place, path, r);
	/* The library refuses a byte order mark, and prefers data files in the working directory.
	 */
	if (kind == WAF_FILE_CRS || span_skip_bom(content).len < content.len)
		return err_pass(ruleset_add_edited(loader, place, path, &text));
	return loader->lib->msc_rules_add_file(loader->set, path, &error) < 0
		       ? ruleset_lib_error(loader, place, error)
		       : 0;
}

static int ruleset_add_file(const struct waf_loader *loader, const void *place, const char *path,
			    enum waf_file kind)
{
	int r = ruleset_load_file(loader, place, path, kind);

	if (*loader->watch->invalid)
		waf_scan_refuse(loader->scan, place,
				"%s: invalid regular expression %s; correct the rule",
				basename(path), loader->watch->invalid);
	return err_pass(r);
}

/* Returns how many files match. */
static int ruleset_add_glob(const struct waf_loader *loader, const void *place, const char *pattern,
			    enum waf_file kind)
{
	glob_t files = { 0 };
	int n = glob(pattern, 0, NULL, &files) == 0 ? (int)files.gl_pathc : 0, r = 0;

	for (int i = 0; r == 0 && i < n; i++) {
		const char *path = files.gl_pathv[i];
		bool is_local = kind == WAF_FILE_CRS && strcmp(basename(path), CRS_BEFORE) == 0;
		r = ruleset_add_file(loader, place, path, is_local ? WAF_FILE_BEFORE : kind);
	}
	globfree(&files);
	return r < 0 ? err_pass(r) : n;
}

static int ruleset_add_globs(const struct waf_loader *loader, const char *const *patterns, size_t n,
			     enum waf_file kind)
{
	char text[RETERR_BYTES];

	for (size_t i = 0; i < n; i++) {
		int n_files = ruleset_add_glob(loader, &patterns[i], patterns[i], kind);
		if (n_files < 0)
			return err_pass(n_files);
		if (n_files > 0)
			continue;
		snprintf(text, sizeof(text), "there is no file %s", patterns[i]);
		return ruleset_error(loader, &patterns[i], text);
	}
	return 0;
}

/* ---- the CRS ---- */

/* Writes DIRECTORY/NAME. False: there is no such file. */
static bool crs_path_exists(const char *directory, const char *name, char ret_path[PATH_MAX])
{
	return snprintf(ret_path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX &&
	       access(ret_path, F_OK) == 0;
}

/* It is no error if none matches. */
static int crs_files_add(const struct waf_loader *loader, const void *place, const char *directory,
			 const char *pattern, enum waf_file kind)
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof(path), "%s/%s", directory, pattern) >= PATH_MAX)
		return ruleset_error(loader, place, "the path is too long");
	int n = ruleset_add_glob(loader, place, path, kind);
	return err_pass(MIN(n, 0));
}

/* `crs_directory` is an unpacked release, or its `rules` directory. */
static int crs_find(const struct waf_loader *loader, const struct waf_conf *conf, struct crs *crs)
{
	const char *directory = conf->crs_directory ? conf->crs_directory : DEBIAN_RULES;
	char path[PATH_MAX];

	crs->place = conf->crs_directory ? (const void *)&conf->crs_directory : &conf->core_rules;
	crs->setup_place = conf->crs_setup ? (const void *)&conf->crs_setup : crs->place;
	if (!crs_path_exists(directory, "rules", crs->rules))
		snprintf(crs->rules, PATH_MAX, "%s", directory);
	if (!crs_path_exists(crs->rules, CRS_INIT, path))
		return ruleset_error(
			loader, crs->place,
			conf->crs_directory
				? "neither this directory nor its `rules` has " CRS_INIT
				  "; point crs_directory at an unpacked CRS release"
				: "there are no core rules in " DEBIAN_RULES
				  ": install Debian's modsecurity-crs, set `crs_directory`, or "
				  "set `core_rules: false`");
	if (conf->crs_setup || !conf->crs_directory)
		snprintf(crs->setup, PATH_MAX, "%s",
			 conf->crs_setup ? conf->crs_setup : DEBIAN_SETUP);
	else if (!crs_path_exists(directory, "crs-setup.conf", crs->setup))
		crs_path_exists(crs->rules, "../crs-setup.conf", crs->setup);
	if (access(crs->setup, F_OK) < 0) {
		snprintf(path, sizeof(path),
			 "there is no %.60s: copy crs-setup.conf.example of the CRS there, or set "
			 "`crs_setup`",
			 conf->crs_setup || !conf->crs_directory
				 ? crs->setup
				 : "crs-setup.conf in this directory");
		return ruleset_error(loader, crs->setup_place, path);
	}
	snprintf(crs->setup_directory, PATH_MAX, "%.*s.", (int)(basename(crs->setup) - crs->setup),
		 crs->setup);
	return 0;
}

static int crs_version_read(const struct waf_loader *loader, const struct crs *crs)
{
	CLEANUP(buf_fini) struct buf text;
	struct span version;
	char path[PATH_MAX];

	buf_init(&text, MAX_FILE_BYTES);
	crs_path_exists(crs->rules, CRS_INIT, path);
	int r = small_file_check_regular(path);
	if (r == 0)
		r = small_file_read(path, &text);
	if (r < 0)
		return ruleset_read_error(loader, crs->place, path, r);
	loader->scan->crs = waf_scan_version(buf_span(&text), &version);
	if (loader->scan->crs == WAF_CRS_UNKNOWN)
		guard_warn(loader->scan->warnings, crs->place,
			   "the CRS version \"%.*s\" is not supported: `paranoia`, `threshold` and "
			   "the built-in rules may have no effect; use CRS 3.3 or 4",
			   SPAN_FMT(span_first(version, 32)));
	return 0;
}

/* The CRS answers 500 if its setup has a detection level below the blocking level. */
static int paranoia_add(const struct waf_loader *loader, const uint32_t *paranoia)
{
	static const char *const detection[] = { "executing", "detection" };
	char text[256];

	snprintf(text, sizeof(text),
		 "SecAction \"id:8500011,phase:1,nolog,pass,t:none,setvar:tx.paranoia_level=%u,"
		 "setvar:tx.blocking_paranoia_level=%u\"",
		 *paranoia, *paranoia);
	int r = ruleset_add_text(loader, paranoia, text);
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(detection); i++) {
		snprintf(text, sizeof(text),
			 "SecRule TX:%s_paranoia_level \"@lt %u\" "
			 "\"id:%zu,phase:1,nolog,pass,t:none,"
			 "setvar:tx.%s_paranoia_level=%u\"",
			 detection[i], *paranoia, 8500013 + i, detection[i], *paranoia);
		r = ruleset_add_text(loader, paranoia, text);
	}
	return err_pass(r);
}

static int ruleset_add_builtin(const struct waf_loader *loader, const struct waf_conf *conf,
			       const char *text)
{
	waf_scan_file(loader->scan, WAF_FILE_CRS, conf, "", span_str(text));
	return err_pass(ruleset_add_text(loader, conf, text));
}

/* Loads the CRS's setup file, then the configured values that override it. */
static int crs_setup_add(const struct waf_loader *loader, const struct waf_conf *conf,
			 struct crs *crs)
{
	char text[256];
	int r = crs_find(loader, conf, crs);

	if (r == 0)
		r = crs_version_read(loader, crs);
	if (r == 0)
		r = ruleset_add_builtin(loader, conf, core_defaults);
	if (r == 0)
		r = ruleset_add_file(loader, crs->setup_place, crs->setup, WAF_FILE_BEFORE);
	if (r == 0)
		r = crs_files_add(loader, crs->place, crs->rules, "../plugins/*-config.conf",
				  WAF_FILE_CRS);
	if (r == 0 && conf->paranoia)
		r = paranoia_add(loader, &conf->paranoia);
	if (r == 0 && conf->threshold) {
		snprintf(text, sizeof(text),
			 "SecAction \"id:8500012,phase:1,nolog,pass,t:none,"
			 "setvar:tx.inbound_anomaly_score_threshold=%u\"",
			 conf->threshold);
		r = ruleset_add_text(loader, &conf->threshold, text);
	}
	return err_pass(r);
}

/* Debian keeps the two exclusion files beside the setup file, a release among the rules. */
static int crs_rules_add(const struct waf_loader *loader, const struct crs *crs)
{
	char path[PATH_MAX];
	int r = crs_files_add(loader, crs->place, crs->rules, "../plugins/*-before.conf",
			      WAF_FILE_CRS);

	if (r == 0 && !crs_path_exists(crs->rules, CRS_BEFORE, path) &&
	    crs_path_exists(crs->setup_directory, CRS_BEFORE, path))
		r = ruleset_add_file(loader, crs->setup_place, path, WAF_FILE_BEFORE);
	if (r == 0)
		r = crs_files_add(loader, crs->place, crs->rules, "REQUEST-9*.conf", WAF_FILE_CRS);
	if (r == 0)
		r = crs_files_add(loader, crs->place, crs->rules, "../plugins/*-after.conf",
				  WAF_FILE_CRS);
	if (r < 0 || !(crs_path_exists(crs->rules, CRS_AFTER, path) ||
		       crs_path_exists(crs->setup_directory, CRS_AFTER, path)))
		return err_pass(r);
	r = ruleset_add_file(loader, crs->setup_place, path, WAF_FILE_AFTER);
	if (r < 0) { /* no key names this file, and some of the library's messages omit it */
		size_t len = strlen(loader->reterr);

		snprintf(loader->reterr + len, RETERR_BYTES - len, "(" CRS_AFTER ")");
	}
	return err_pass(r);
}

static int ruleset_add_all(const struct waf_loader *loader, const struct waf_conf *conf)
{
	struct crs crs;
	char text[64];
	int r = ruleset_add_builtin(loader, conf, basics);

	if (r == 0 && !loader->watch->n_compiled)
		r = ruleset_error(loader, conf,
				  "the installed libmodsecurity does not use the system's PCRE2, "
				  "so the edge cannot limit its rules; install libmodsecurity3");
	if (r == 0 && conf->core_rules)
		r = crs_setup_add(loader, conf, &crs);
	if (r == 0)
		r = ruleset_add_globs(loader, conf->settings, conf->n_settings, WAF_FILE_BEFORE);
	if (r == 0 && conf->core_rules)
		r = crs_rules_add(loader, &crs);
	if (r == 0)
		r = ruleset_add_globs(loader, conf->rules, conf->n_rules, WAF_FILE_AFTER);
	for (size_t i = 0; r == 0 && i < conf->n_exclude; i++) {
		snprintf(text, sizeof(text), "SecRuleRemoveById %u", conf->exclude[i]);
		r = ruleset_add_text(loader, &conf->exclude[i], text);
	}
	if (r == 0)
		waf_scan_end(loader->scan);
	return err_pass(r);
}

int waf_ruleset_new(const struct waf_lib *lib, RulesSet **ret_set, const struct waf_conf *conf,
		    struct guard_warnings *warnings, const void **ret_place, char *reterr)
{
	struct waf_loader loader = { .lib = lib, .ret_place = ret_place };
	struct waf_scan scan = { .conf = conf,
				 .warnings = warnings,
				 .is_excluded_found = calloc(conf->n_exclude + 1, sizeof(bool)) };

	struct waf_regex_watch watch;

	loader.reterr = reterr;
	loader.scan = &scan;
	loader.watch = &watch;
	loader.set = loader.lib->msc_create_rules_set();
	int r = waf_regex_watch_begin(&watch) == 0 && loader.set && scan.is_excluded_found
			? ruleset_add_all(&loader, conf)
			: err_new(-ENOMEM);
	waf_regex_watch_end(&watch);
	free(scan.is_excluded_found);
	if (r == 0)
		*ret_set = loader.set;
	else if (loader.set)
		loader.lib->msc_rules_cleanup(loader.set);
	if (r < 0 || !scan.invalid.place)
		return err_pass(r);
	/* Takes the last slot if all are in use, because this one must be reported. */
	scan.invalid.effect = "the WAF refuses every request";
	warnings->at[MIN(warnings->n, (size_t)GUARD_MAX_WARNINGS - 1)] = scan.invalid;
	warnings->n++;
	return WAF_RULES_INVALID;
}
