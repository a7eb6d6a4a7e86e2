/* SPDX-License-Identifier: Apache-2.0
 *
 * audit_log: appends read the previous hash from the file's end, and keep no state.
 */
#include "core/admin/audit_log.h"

#include <fcntl.h>
#include <sys/file.h>
#include <time.h>

#include "core/admin/admin.h"
#include "core/base/crypto.h"
#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "core/state/format_version.h"

enum { TAIL_BYTES = 128 << 10 }; /* twice the longest line */

static const struct metric_def failures = {
	"meridian_audit_failures_total", METRIC_COUNTER,
	"Counts admin API changes that could not be written to the audit log."
};

struct audit {
	const char *path;
	int fd;
	bool has_hung; /* an abandoned call may use the descriptor, so it stays open */
	struct metric_block *metrics;
};

/* An empty line gives an empty string. */
static void audit_hash_line(struct span line, char text[AUDIT_HASH_TEXT])
{
	uint8_t hash[CRYPTO_HASH_BYTES];

	text[0] = '\0';
	if (line.len && crypto_sha256(line, hash) == 0)
		hex_write(span_of(hash, sizeof(hash)), text);
}

static json_t *audit_parse_line(struct span line)
{
	char reason[160];

	return json_from(line, TAIL_BYTES, reason, sizeof(reason));
}

/* Initializes `tail`. Returns the file's length, or -errno. */
static off_t audit_read_tail(int fd, struct buf *tail)
{
	buf_init(tail, TAIL_BYTES);
	uint8_t *at = buf_reserve(tail, TAIL_BYTES);
	if (!at)
		return err_new(-ENOMEM);
	off_t end = lseek(fd, 0, SEEK_END);
	ssize_t n = end < 0 ? -1 : pread(fd, at, TAIL_BYTES, MAX(end - TAIL_BYTES, (off_t)0));
	if (n < 0)
		return err_new(-errno);
	buf_grew(tail, (size_t)n);
	return end;
}

static void audit_format_line(const struct audit_entry *entry, const char *after, struct buf *out)
{
	const time_t at = entry->at_s;
	char when[32];
	struct tm tm;

	(void)strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&at, &tm));
	CLEANUP(json_drop)
	json_t *line = json_pack("{s:s, s:s, s:s, s:s, s:i, s:s}", "time", when, "who",
				 entry->actor, "method", entry->method, "target", "", "status",
				 entry->status, "after", after);
	if (line && json_set_span(line, "target", span_str(entry->target)) == 0)
		json_into(out, line);
	else
		out->failed = true;
}

/* Skips lines torn by a power failure, which are not part of the chain. */
static struct span last_valid_line(struct span text)
{
	while (text.len) {
		const uint8_t *before = memrchr(text.at, '\n', text.len);
		struct span line = span_from(text, before ? (size_t)(before - text.at) + 1 : 0);
		CLEANUP(json_drop) json_t *entry = audit_parse_line(line);

		if (entry)
			return line;
		text.len -= MAX(line.len, (size_t)1);
	}
	return SPAN_NONE;
}

/* Every entry can state its version. The first and the last one are checked before an append. */
static uint64_t first_entry_version(struct span start)
{
	return format_number_in_json(span_first(start, span_find(start, '\n')), "version");
}

const struct format audit_format = { first_entry_version, TAIL_BYTES };

static int audit_check_format(int fd, const char *path)
{
	CLEANUP(buf_fini) struct buf tail;
	off_t end = audit_read_tail(fd, &tail);
	int r = end < 0 ? (int)end : format_check(&audit_format, path);

	if (r == 0)
		r = format_check_version(path,
					 first_entry_version(last_valid_line(buf_span(&tail))));
	return err_pass(r);
}

static int open_for_append(const struct disk_op *op)
{
	int fd = open(op->path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640);

	return fd < 0 ? err_new(-errno) : fd;
}

static int audit_open_file(struct audit *audit)
{
	if (audit->fd < 0)
		audit->fd = disk_call((struct disk_op){ open_for_append, .path = audit->path });
	return MIN(audit->fd, 0);
}

int audit_open(const char *path, struct audit **ret_audit)
{
	struct audit *audit = calloc(1, sizeof(*audit));

	if (!audit)
		return err_new(-ENOMEM);
	audit->path = path;
	audit->fd = -1;
	int r = path ? audit_open_file(audit) : 0;
	if (storage_is_unwritable(r)) /* each entry tries again */
		LOG_ERROR("admin.audit", kv_str("file", path), kv_err(r));
	if (r == 0 || storage_is_unwritable(r))
		r = metric_block_new(&failures, 1, NULL, &audit->metrics);
	if (r < 0) {
		audit_close(audit);
		return err_pass(r);
	}
	if (audit->fd >= 0)
		(void)audit_check_format(audit->fd,
					 audit->path); /* reports a newer file at startup */
	*ret_audit = audit;
	return 0;
}

void audit_close(struct audit *audit)
{
	if (!audit)
		return;
	if (!audit->has_hung)
		fd_drop(&audit->fd);
	metric_block_free(audit->metrics);
	free(audit);
}

static int audit_append(int fd, const struct audit_entry *entry, char hash[AUDIT_HASH_TEXT])
{
	CLEANUP(buf_fini) struct buf text;
	off_t end = audit_read_tail(fd, &text);
	struct span tail = buf_span(&text);

	if (end < 0)
		return err_pass((int)end);
	bool is_torn = tail.len && !span_ends(tail, SPAN_LIT("\n"));
	audit_hash_line(last_valid_line(tail), hash);
	buf_reset(&text);
	if (is_torn)
		buf_add_byte(&text, '\n');
	audit_format_line(entry, hash, &text);
	audit_hash_line(span_from(buf_span(&text), is_torn), hash);
	buf_add_byte(&text, '\n');
	int r = text.failed ? err_new(-ENOMEM) : fd_write_all(fd, buf_span(&text));
	if (r < 0)
		(void)!ftruncate(fd, end);
	return err_pass(r);
}

/* During a binary upgrade the other process may hold the lock. The wait ends after 20 ms. */
static void audit_lock(int fd)
{
	static const struct timespec moment = { .tv_nsec = 1000000 };

	for (int tries = 20; tries > 0 && flock(fd, LOCK_EX | LOCK_NB) < 0; tries--)
		nanosleep(&moment, NULL);
}

/* Automated purges and drill RPCs would push everything else out of the timeline, so those with the
 * same path, first query key and status share a subject. Returns 0 for any other change. */
static uint64_t timeline_subject_of(const struct audit_entry *entry)
{
	const struct span target = span_str(entry->target);

	if (!span_starts(target, SPAN_LIT("/purge?")) && !span_starts(target, SPAN_LIT("/drill/")))
		return 0;
	return hash_fixed(span_first(target, span_find(target, '=')), (uint64_t)entry->status);
}

static bool may_hold_url_secret(struct span parameter)
{
	static const char *const signs[] = { "?",   "#",   ";",   "@",   "%3F",
					     "%3f", "%23", "%3B", "%3b", "%40" };

	if (!span_starts(parameter, SPAN_LIT("url=")) &&
	    !span_starts(parameter, SPAN_LIT("prefix=")))
		return false;
	for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
		if (memmem(parameter.at, parameter.len, signs[i], strlen(signs[i])))
			return true;
	}
	return false;
}

/* Only an edge knows the names of a purged URL's secrets. It logs the URL as `cache.purge`. */
static const char *target_without_secrets(const char *target)
{
	const struct span route = SPAN_LIT("/purge?");
	struct span query = span_from(span_str(target), route.len), parameter;

	if (!span_starts(span_str(target), route))
		return target;
	while (span_cut(&query, '&', &parameter)) {
		if (may_hold_url_secret(parameter))
			return "/purge";
	}
	return target;
}

/* Bypasses the log's rate limit, or ten harmless changes could hide the eleventh. */
static void log_audit_entry(const struct audit_entry *entry, const char *hash)
{
	struct log_site site = { .max_per_s = UINT32_MAX, .subject = timeline_subject_of(entry) };
	const struct log_field fields[] = { kv_str("who", entry->actor),
					    kv_str("method", entry->method),
					    kv_str("target", target_without_secrets(entry->target)),
					    kv_int("status", entry->status), kv_str("hash", hash) };

	log_write(&site, LOG_LEVEL_INFO, "admin.change", fields, ARRAY_LEN(fields));
}

bool audit_covers(const struct admin_request *request)
{
	return request->method != ADMIN_GET && !request->skips_audit &&
	       (request->caller.may_change || request->caller.operator_name);
}

/* `in` has the actor, the method and the target, each with its NUL, and then the entry. */
static int append_under_lock(const struct disk_op *op)
{
	char hash[AUDIT_HASH_TEXT] = "";
	int fd = (int)op->args[0];
	struct audit_entry entry;

	memcpy(&entry, op->in.at + op->in.len - sizeof(entry), sizeof(entry));
	entry.actor = (const char *)op->in.at;
	entry.method = strchr(entry.actor, '\0') + 1;
	entry.target = strchr(entry.method, '\0') + 1;
	audit_lock(fd);
	int r = audit_check_format(fd, op->path);
	if (r == 0)
		r = audit_append(fd, &entry, hash);
	(void)flock(fd, LOCK_UN);
	buf_add_str(op->out, hash);
	return err_pass(r);
}

void audit_add(struct audit *audit, const struct audit_entry *entry)
{
	CLEANUP(buf_fini) struct buf in;
	CLEANUP(buf_fini) struct buf hash;
	int r = audit->path ? audit_open_file(audit) : 0;

	buf_init(&in, SIZE_MAX);
	buf_init(&hash, AUDIT_HASH_TEXT);
	buf_printf(&in, "%s%c%s%c%s%c", entry->actor, 0, entry->method, 0, entry->target, 0);
	buf_add(&in, span_of(entry, sizeof(*entry)));
	if (audit->fd >= 0)
		r = in.failed ? err_new(-ENOMEM)
			      : disk_call((struct disk_op){ append_under_lock,
							    audit->path,
							    buf_span(&in),
							    &hash,
							    { (uint64_t)audit->fd },
							    .is_write = true });
	audit->has_hung |= r == -DISK_EHUNG;
	if (r < 0) {
		metric_add(audit->metrics, 0, 1);
		LOG_ERROR("admin.audit", kv_str("file", audit->path), kv_err(r));
	}
	log_audit_entry(entry, r < 0 || !hash.len ? "-" : buf_text(&hash));
}

static int copy_audit_tail(const struct disk_op *op)
{
	CLEANUP(buf_fini) struct buf tail;
	off_t end = audit_read_tail((int)op->args[0], &tail);

	buf_add(op->out, buf_span(&tail));
	return (int)MIN(end, (off_t)0);
}

json_t *audit_latest(struct audit *audit)
{
	CLEANUP(buf_fini) struct buf tail;

	buf_init(&tail, TAIL_BYTES);
	int r = audit->fd < 0
			? -EBADF
			: disk_call((struct disk_op){ copy_audit_tail, audit->path, .out = &tail,
						      .args = { (uint64_t)audit->fd } });
	json_t *entries = r < 0 ? NULL : json_array();
	audit->has_hung |= r == -DISK_EHUNG;
	struct span rest = buf_span(&tail), line;

	while (rest.len && span_cut(&rest, '\n', &line))
		json_array_append_new(entries, audit_parse_line(line)); /* skips a partial line */
	return entries;
}

struct audit_result audit_verify(struct span text)
{
	struct audit_result result = { .is_intact = false };
	struct span line;

	while (text.len && span_cut(&text, '\n', &line)) {
		CLEANUP(json_drop) json_t *entry = audit_parse_line(line);
		const char *after = json_string_value(json_object_get(entry, "after"));

		if (!entry) {
			result.n_torn++;
			continue;
		}
		result.version = format_number_in_json(line, "version");
		if (result.version > FORMAT_VERSION || !after || strcmp(after, result.last) != 0)
			return result;
		audit_hash_line(line, result.last);
		result.n_lines++;
	}
	result.is_intact = true;
	return result;
}
