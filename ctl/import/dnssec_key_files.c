/* SPDX-License-Identifier: Apache-2.0
 *
 * dnssec_key_files: a PEM file names no zone, role or algorithm number, so it is imported only with
 * the DNSKEY record that has its public key.
 */
#include "ctl/import/dnssec_key_files.h"

#include <dirent.h>
#include <ldns/ldns.h>
#include <openssl/pem.h>
#include <sys/stat.h>
#include <time.h>

#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"

enum { MAX_KEY_FILE_BYTES = 16384, TIME_DIGITS = 14, ALGORITHM_AT = 2, PUBLIC_KEY_AT = 3 };

#define STANDBY_LINE "Activate: 21000101000000\n" /* KEY_TIME_PENDING */

struct key_search {
	struct ctl *ctl;
	const struct key_import *import;
	ldns_rdf *zone;
	ldns_rr_list *dnskeys; /* of --dnskeys, that no PEM file has matched yet */
	json_t *keys;
	json_t *seen; /* its keys are the paths that were read */
	size_t n_unmatched;
	bool has_ksk, has_directory; /* the former: a private key that signs now */
	char now[TIME_DIGITS + 1];
};

/* ---- BIND's metadata ---- */

/* Returns the first word after "NAME:", also in a comment, or no bytes. */
static struct span bind_field(struct span text, const char *name)
{
	struct span line, label, value;

	text = span_skip_bom(text);
	while (span_cut(&text, '\n', &line)) {
		line = span_from(line, span_starts(line, SPAN_LIT(";")));
		if (!span_cut(&line, ':', &label) || !span_eq(span_trim(label), span_str(name)))
			continue;
		line = span_trim(span_first(line, span_find(line, '\r')));
		return span_cut(&line, ' ', &value) ? value : SPAN_NONE;
	}
	return SPAN_NONE;
}

static bool is_in_bind_zone(struct span state, const char *record)
{
	struct span value = bind_field(state, record);

	return span_eq(value, SPAN_LIT("rumoured")) || span_eq(value, SPAN_LIT("omnipresent"));
}

static bool has_time_passed(struct span text, const char *name, const char *now)
{
	struct span value = bind_field(text, name);

	return value.len == TIME_DIGITS && memcmp(value.at, now, TIME_DIGITS) <= 0;
}

/* With dnssec-policy, times are only a plan: a KSK outlives them until its DS is withdrawn. */
bool bind_key_filter(const struct bind_key *key, const char *now, struct buf *secret)
{
	bool is_past = has_time_passed(key->secret.len ? key->secret : key->record, "Delete", now);
	bool signs = is_in_bind_zone(key->state, "KRRSIGState") ||
		     is_in_bind_zone(key->state, "ZRRSIGState");
	struct span rest = key->secret, line;

	if (!is_in_bind_zone(key->state, "DNSKEYState") &&
	    (is_past || span_eq(bind_field(key->state, "GoalState"), SPAN_LIT("hidden"))))
		return false;
	while (span_cut(&rest, '\n', &line)) {
		if (!line.len || (signs && span_starts(line, SPAN_LIT("Inactive:"))) ||
		    ((signs || is_past) && span_starts(line, SPAN_LIT("Delete:"))))
			continue;
		buf_add(secret, line);
		buf_add_byte(secret, '\n');
	}
	/* BIND only publishes a standby key, but the GTM signs with a key that has no such time. */
	if (!signs && bind_field(key->secret, "Created").len &&
	    bind_field(key->secret, "Publish").len && !bind_field(key->secret, "Activate").len &&
	    !has_time_passed(key->secret, "Inactive", now))
		buf_add_str(secret, STANDBY_LINE);
	return true;
}

/* ---- files ---- */

/* Lines that end in a bare CR would read as one, which would hide a key's state. */
static bool is_key_text(struct span text)
{
	return text.len && !memchr(text.at, '\0', text.len) &&
	       (memchr(text.at, '\n', text.len) || !memchr(text.at, '\r', text.len));
}

static int read_import_file(const struct key_search *search, const char *path, bool is_optional,
			    struct buf *text)
{
	int r = small_file_check_regular(path);

	if (r == 0)
		r = small_file_read(path, text);
	if (r == 0 && !is_key_text(buf_span(text)))
		return command_fail(search->ctl, COMMAND_FAILED,
				    "%s is empty, or is not ASCII text with LF or CRLF line ends: "
				    "copy it again",
				    path);
	if (r == 0 || (r == -ENOENT && is_optional))
		return COMMAND_OK;
	return command_fail(search->ctl, COMMAND_FAILED,
			    "cannot read %s (%s); expected a file as BIND, ldns or Knot writes it",
			    path, err_text(r));
}

/* Skips empty lines and comments. */
static struct span skip_to_record(struct span text)
{
	struct span rest = text, line;

	for (; span_cut(&rest, '\n', &line); text = rest) {
		line = span_trim(span_first(line, span_find(line, '\r')));
		if (line.len && line.at[0] != ';')
			break;
	}
	return text;
}

/* `dig +short` prints only RDATA. */
static ldns_rr *parse_short_record(const ldns_rdf *zone, struct span text)
{
	CLEANUP(buf_fini) struct buf line;
	ldns_rr *rr = NULL;

	buf_init(&line, MAX_KEY_FILE_BYTES);
	buf_add_str(&line, span_starts(text, SPAN_LIT("DNSKEY ")) ? "@ RRSIG " : "@ DNSKEY ");
	buf_add(&line, text);
	if (buf_text(&line))
		(void)ldns_rr_new_frm_str(&rr, buf_text(&line), 0, zone, NULL);
	return rr;
}

/* ldns accepts an unknown type as type 0, and a record that lacks fields. */
static bool is_complete_record(const ldns_rr *rr)
{
	return rr && ldns_rr_get_type(rr) &&
	       (ldns_rr_get_type(rr) != LDNS_RR_TYPE_DNSKEY ||
		ldns_rr_rd_count(rr) > PUBLIC_KEY_AT);
}

size_t dnskey_records_parse(const ldns_rdf *zone, struct span text, ldns_rr_list *list,
			    size_t *ret_n_others)
{
	text = span_skip_bom(text);
	// NOLINTNEXTLINE(performance-no-int-to-ptr): fmemopen() only reads it
	FILE *file = text.len ? fmemopen((void *)(uintptr_t)text.at, text.len, "r") : NULL;
	ldns_rdf *origin = ldns_rdf_clone(zone), *previous = NULL;
	struct span rest = skip_to_record(text);
	uint32_t ttl_s = 0;

	*ret_n_others = 0;
	for (; file && rest.len; rest = skip_to_record(span_from(text, (size_t)ftell(file)))) {
		ldns_rr *rr = NULL;
		(void)fseek(file, rest.at - text.at, SEEK_SET);
		ldns_status status = ldns_rr_new_frm_fp(&rr, file, &ttl_s, &origin, &previous);
		if (status == LDNS_STATUS_SYNTAX_TTL || status == LDNS_STATUS_SYNTAX_ORIGIN)
			continue;
		if (!is_complete_record(rr)) {
			ldns_rr_free(rr);
			rr = parse_short_record(
				zone, span_first(rest, (size_t)(text.at + ftell(file) - rest.at)));
		}
		if (!is_complete_record(rr)) {
			ldns_rr_free(rr);
			break;
		}
		bool is_key = ldns_rr_get_type(rr) == LDNS_RR_TYPE_DNSKEY;
		bool is_other = ldns_dname_compare(ldns_rr_owner(rr), zone) != 0;
		*ret_n_others += is_key && is_other;
		if (!is_key || is_other || ldns_rr_list_contains_rr(list, rr) ||
		    !ldns_rr_list_push_rr(list, rr))
			ldns_rr_free(rr);
	}
	if (file)
		fclose(file);
	ldns_rdf_deep_free(origin);
	ldns_rdf_deep_free(previous);
	size_t line = rest.len > 0;
	for (size_t i = 0; line && i < text.len - rest.len; i++)
		line += text.at[i] == '\n';
	return line;
}

/* Returns the flags of the zone's DNSKEY in `record`; 0 if it is invalid; -1 for another zone. */
static int key_record_flags(const struct key_search *search, struct span record)
{
	ldns_rr_list *own = ldns_rr_list_new();
	size_t n_others = 0;

	if (own)
		(void)dnskey_records_parse(search->zone, record, own, &n_others);
	const ldns_rr *rr = ldns_rr_list_rr(own, 0);
	int flags = rr ? ldns_rdf2native_int16(ldns_rr_rdf(rr, 0)) : -(n_others > 0);
	ldns_rr_list_deep_free(own);
	return flags;
}

static int add_import_key(struct key_search *search, const char *record_path, struct span record,
			  const char *secret_path, struct span secret)
{
	CLEANUP(json_drop) json_t *key = json_object();
	const char *invalid = json_set_span(key, "key", record) < 0 ? record_path : NULL;

	if (secret.len &&
	    key_record_flags(search, record) == (LDNS_KEY_ZONE_KEY | LDNS_KEY_SEP_KEY))
		search->has_ksk |= (!bind_field(secret, "Activate").len ||
				    has_time_passed(secret, "Activate", search->now)) &&
				   !has_time_passed(secret, "Inactive", search->now);
	if (secret.len && json_set_span(key, "private", secret) < 0)
		invalid = secret_path;
	json_object_set_new(key, "key_file", json_string(record_path));
	json_object_set_new(key, "private_file", json_string(secret_path));
	if (invalid || json_array_append(search->keys, key) < 0)
		return command_fail(search->ctl, COMMAND_FAILED,
				    "cannot read %s; expected ASCII text: copy the file again",
				    invalid ?: record_path);
	return COMMAND_OK;
}

/* ---- BIND ---- */

static int read_bind_key(struct key_search *search, struct span stem, bool is_named)
{
	char paths[3][SMALL_FILE_PATH_MAX + 16];
	CLEANUP(buf_fini) struct buf record;
	CLEANUP(buf_fini) struct buf state;
	CLEANUP(secret_buf_fini) struct buf secret;
	CLEANUP(secret_buf_fini) struct buf filtered;

	buf_init(&record, MAX_KEY_FILE_BYTES);
	buf_init(&state, MAX_KEY_FILE_BYTES);
	buf_init(&secret, MAX_KEY_FILE_BYTES);
	buf_init(&filtered, MAX_KEY_FILE_BYTES + sizeof(STANDBY_LINE));
	snprintf(paths[0], sizeof(paths[0]), "%.*s.key", SPAN_FMT(stem));
	snprintf(paths[1], sizeof(paths[1]), "%.*s.private", SPAN_FMT(stem));
	snprintf(paths[2], sizeof(paths[2]), "%.*s.state", SPAN_FMT(stem));
	if (read_import_file(search, paths[0], false, &record))
		return COMMAND_FAILED;
	if (key_record_flags(search, buf_span(&record)) < 0) {
		command_warn(search->ctl, "skipped %s: not a DNSKEY of the zone", paths[0]);
		return COMMAND_OK;
	}
	if (read_import_file(search, paths[1], true, &secret) ||
	    read_import_file(search, paths[2], true, &state))
		return COMMAND_FAILED;
	const struct bind_key key = { buf_span(&record), buf_span(&secret), buf_span(&state) };
	if (!bind_key_filter(&key, search->now, &filtered)) {
		command_warn(search->ctl, "skipped %s: the key is deleted", paths[0]);
		return COMMAND_OK;
	}
	if (!is_named && bind_field(key.secret, "Created").len &&
	    !bind_field(key.secret, "Publish").len && !bind_field(key.secret, "Activate").len) {
		command_warn(search->ctl,
			     "skipped %s: it has no Publish or Activate time; if the zone uses it, "
			     "name the file too",
			     paths[0]);
		return COMMAND_OK;
	}
	if (!secret.len)
		command_warn(search->ctl,
			     "%s is missing, so this key is only published, until you delete its "
			     ".key file at the GTM",
			     paths[1]);
	if (span_ends(buf_span(&filtered), SPAN_LIT(STANDBY_LINE)))
		command_warn(search->ctl,
			     "%s has no Activate time, so this standby key does not sign yet",
			     paths[1]);
	return add_import_key(search, paths[0], key.record, paths[1], buf_span(&filtered));
}

/* ---- Knot ---- */

/* ldns reads a key as the type that the algorithm implies, and into a buffer of fixed size. */
static bool is_key_type_of(const EVP_PKEY *secret, uint8_t algorithm)
{
	switch (EVP_PKEY_get_base_id(secret)) {
	case EVP_PKEY_RSA:
		if (i2d_PublicKey(secret, NULL) > LDNS_MAX_KEYLEN)
			return false;
		return algorithm == LDNS_RSASHA1 || algorithm == LDNS_RSASHA1_NSEC3 ||
		       algorithm == LDNS_RSASHA256 || algorithm == LDNS_RSASHA512;
	case EVP_PKEY_EC:
		return algorithm == (EVP_PKEY_get_bits(secret) == 256 ? LDNS_ECDSAP256SHA256
								      : LDNS_ECDSAP384SHA384);
	case EVP_PKEY_ED25519:
		return algorithm == LDNS_ED25519;
	case EVP_PKEY_ED448:
		return algorithm == LDNS_ED448;
	default:
		return false;
	}
}

EVP_PKEY *pem_key_parse(struct span text)
{
	char no_password[] = ""; /* or OpenSSL would prompt for one */
	BIO *bio = text.len ? BIO_new_mem_buf(text.at, (int)text.len) : NULL;
	EVP_PKEY *secret = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password) : NULL;

	BIO_free(bio);
	return secret;
}

char *pem_key_private_text(EVP_PKEY *secret, const ldns_rr *record)
{
	uint8_t algorithm = ldns_rdf2native_int8(ldns_rr_rdf(record, ALGORITHM_AT));
	ldns_key *key = is_key_type_of(secret, algorithm) ? ldns_key_new() : NULL;
	char *text = NULL;

	if (!key)
		return NULL;
	ldns_key_set_algorithm(key, (ldns_signing_algorithm)algorithm);
	ldns_key_set_evp_key(key, secret);
	ldns_rr *own = ldns_key2rr(key);
	if (own && ldns_rdf_compare(ldns_rr_rdf(own, PUBLIC_KEY_AT),
				    ldns_rr_rdf(record, PUBLIC_KEY_AT)) == 0)
		text = ldns_key2str(key);
	ldns_rr_free(own);
	ldns_key_free(key); /* does not free `secret` */
	return text;
}

static int match_pem_key(struct key_search *search, const char *path, EVP_PKEY *secret)
{
	for (size_t i = 0; i < ldns_rr_list_rr_count(search->dnskeys); i++) {
		ldns_rr *record = ldns_rr_list_rr(search->dnskeys, i);
		CLEANUP(free_drop) char *text = pem_key_private_text(secret, record);
		if (!text)
			continue;
		CLEANUP(free_drop) char *line = ldns_rr2str(record);
		int status = add_import_key(search, path, span_str(line), path, span_str(text));
		explicit_bzero(text, strlen(text));
		ldns_rr *last = ldns_rr_list_pop_rr(search->dnskeys);
		if (last != record)
			ldns_rr_list_set_rr(search->dnskeys, last, i);
		ldns_rr_free(record);
		return status;
	}
	search->n_unmatched++;
	return COMMAND_OK;
}

static int read_pem_key(struct key_search *search, const char *path)
{
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, MAX_KEY_FILE_BYTES);
	if (!search->import->dnskeys)
		return command_fail(
			search->ctl, COMMAND_FAILED,
			"%s: a PEM file does not name its zone or role: save the output of `dig "
			"@SERVER %s DNSKEY` in a file, and add --dnskeys FILE",
			path, search->import->zone);
	if (read_import_file(search, path, false, &text))
		return COMMAND_FAILED;
	EVP_PKEY *secret = pem_key_parse(buf_span(&text));
	int status =
		secret ? match_pem_key(search, path, secret)
		       : command_fail(
				 search->ctl, COMMAND_FAILED,
				 "%s: expected a private key in PEM format, without a password",
				 path);
	EVP_PKEY_free(secret);
	return status;
}

static int read_dnskeys_file(const struct key_search *search)
{
	const char *path = search->import->dnskeys;
	CLEANUP(buf_fini) struct buf text;
	size_t n_others;

	buf_init(&text, COMMAND_MAX_OUTPUT_BYTES);
	if (read_import_file(search, path, false, &text))
		return COMMAND_FAILED;
	size_t line =
		dnskey_records_parse(search->zone, buf_span(&text), search->dnskeys, &n_others);
	if (line)
		return command_fail(search->ctl, COMMAND_FAILED,
				    "%s:%zu: expected a DNS record as in a zone file or dig's "
				    "output: correct or remove the line",
				    path, line);
	if (n_others)
		command_warn(search->ctl, "skipped %zu DNSKEY records of other zones in %s",
			     n_others, path);
	if (ldns_rr_list_rr_count(search->dnskeys))
		return COMMAND_OK;
	return command_fail(search->ctl, COMMAND_FAILED,
			    "%s has no DNSKEY record of %s: expected a signed zone file, or the "
			    "output of dig",
			    path, search->import->zone);
}

/* Without a key that the old servers sign with, their cached answers would fail validation. */
static int check_pem_matches(const struct key_search *search)
{
	const ldns_rr *missing = ldns_rr_list_rr(search->dnskeys, 0);

	if (search->n_unmatched)
		command_warn(search->ctl,
			     "skipped %zu PEM files that match no record in %s: deleted keys, or "
			     "those of other zones",
			     search->n_unmatched, search->import->dnskeys);
	if (!missing)
		return COMMAND_OK;
	return command_fail(search->ctl, COMMAND_FAILED,
			    "%s: no PEM file has the key with tag %u; if it is another signer's, "
			    "move its record to the zone file",
			    search->import->dnskeys, ldns_calc_keytag(missing));
}

/* Only named BIND files pass without a KSK: the parent's DS may point to a key with flags 256. */
static int check_imported_ksk(const struct key_search *search)
{
	const struct key_import *import = search->import;
	const char *problem = "no active KSK (flags 257) has its private key, so resolvers would "
			      "reject the zone if its DS record points to a KSK";

	if (search->has_ksk)
		return COMMAND_OK;
	if (import->dnskeys)
		return command_fail(search->ctl, COMMAND_FAILED,
				    "%s: %s: list all of the zone's DNSKEY records",
				    import->dnskeys, problem);
	if (search->has_directory)
		return command_fail(search->ctl, COMMAND_FAILED,
				    "%s: %s: add the KSK's files, or name each .key file to import "
				    "without them",
				    import->paths[0], problem);
	command_warn(search->ctl, "warning: %s: import again with the KSK's files and --replace",
		     problem);
	return COMMAND_OK;
}

/* ---- paths ---- */

static int read_key_file(struct key_search *search, const char *path, bool is_named)
{
	const char *dot = strrchr(path, '.') ?: "";
	struct span stem = span_str(path);

	if (strcmp(dot, ".key") == 0 || strcmp(dot, ".private") == 0 || strcmp(dot, ".ds") == 0 ||
	    strcmp(dot, ".state") == 0)
		stem.len -= strlen(dot);
	if (json_object_getn(search->seen, (const char *)stem.at, stem.len))
		return COMMAND_OK;
	json_object_setn_new_nocheck(search->seen, (const char *)stem.at, stem.len, json_true());
	return strcmp(dot, ".pem") == 0 ? read_pem_key(search, path)
					: read_bind_key(search, stem, is_named);
}

/* Matches "Kexample.com.+013+12345.key". BIND writes a slash as %2F. */
static bool is_zone_key_name(const char *zone, struct span name)
{
	CLEANUP(buf_fini) struct buf prefix;

	buf_init(&prefix, SMALL_FILE_PATH_MAX);
	buf_add_byte(&prefix, 'K');
	for (const char *at = zone; *at; at++)
		buf_add(&prefix, *at == '/' ? SPAN_LIT("%2F") : span_of(at, 1));
	buf_add_str(&prefix, span_ends(span_str(zone), SPAN_LIT(".")) ? "+" : ".+");
	return span_ieq(span_first(name, prefix.len), buf_span(&prefix)) &&
	       span_ends(name, SPAN_LIT(".key"));
}

/* Reads BIND's files, or with --dnskeys Knot's, which are in keys/ below its database. */
static int read_key_directory(struct key_search *search, const char *dir)
{
	struct dirent **entries;
	int n = scandir(dir, &entries, NULL, alphasort), status = COMMAND_OK;
	char path[SMALL_FILE_PATH_MAX];
	bool wants_pem = search->import->dnskeys;

	if (n < 0)
		return command_fail(search->ctl, COMMAND_FAILED,
				    "cannot read %s (%s); run the command as its owner", dir,
				    err_text(-errno));
	for (int i = 0; i < n; i++) {
		CLEANUP(free_drop) struct dirent *entry = entries[i];
		struct span name = span_str(entry->d_name);
		if (status != COMMAND_OK || small_file_path(dir, entry->d_name, path) < 0)
			continue;
		if (wants_pem && span_eq(name, SPAN_LIT("keys")))
			status = read_key_directory(search, path);
		else if (wants_pem ? span_ends(name, SPAN_LIT(".pem"))
				   : is_zone_key_name(search->import->zone, name))
			status = read_key_file(search, path, false);
	}
	free(entries);
	return status;
}

/* Files go first, so that naming one overrides what its directory would skip. */
static int search_key_paths(struct key_search *search)
{
	const struct key_import *import = search->import;
	int status = import->dnskeys ? read_dnskeys_file(search) : COMMAND_OK;

	for (size_t i = 0; status == COMMAND_OK && i < 2 * import->n_paths; i++) {
		const char *path = import->paths[i < import->n_paths ? i : i - import->n_paths];
		struct stat st;
		bool is_dir = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
		search->has_directory |= is_dir;
		if (is_dir == (i >= import->n_paths))
			status = is_dir ? read_key_directory(search, path)
					: read_key_file(search, path, true);
	}
	if (status == COMMAND_OK)
		status = check_pem_matches(search);
	if (status != COMMAND_OK)
		return status;
	if (json_array_size(search->keys))
		return check_imported_ksk(search);
	return command_fail(search->ctl, COMMAND_FAILED,
			    "%s: found no key that %s uses: expected BIND's K*.key files; for "
			    "Knot's PEM files, add --dnskeys FILE",
			    import->paths[0], import->zone);
}

int dnssec_key_files_read(struct ctl *ctl, const struct key_import *import, json_t *keys)
{
	CLEANUP(json_drop) json_t *seen = json_object();
	struct key_search search = {
		ctl,  import,      ldns_dname_new_frm_str(import->zone), ldns_rr_list_new(),
		keys, .seen = seen
	};
	time_t now_s = time(NULL);
	struct tm tm;

	strftime(search.now, sizeof(search.now), "%Y%m%d%H%M%S", gmtime_r(&now_s, &tm));
	int status = search.zone && search.dnskeys
			     ? search_key_paths(&search)
			     : command_fail(ctl, COMMAND_FAILED, "%s: expected a domain name",
					    import->zone);
	ldns_rr_list_deep_free(search.dnskeys);
	ldns_rdf_deep_free(search.zone);
	return status;
}
