/* SPDX-License-Identifier: Apache-2.0
 *
 * backup: a new backup passes the same checks as one that is restored.
 */
#include "ctl/backup/backup.h"

#include <fcntl.h>
#include <malloc.h>

#include "core/base/error.h"

enum { PASSPHRASE_MIN_BYTES = 12, PASSPHRASE_MAX_BYTES = 4096 };

static struct span backup_passphrase(const struct backup *backup)
{
	struct span text = span_skip_bom(buf_span(&backup->passphrase));

	while (text.len && text.at[text.len - 1] <= ' ')
		text.len--;
	return text;
}

static void wipe_and_free(void *block)
{
	if (block)
		crypto_wipe(block, malloc_usable_size(block));
	free(block);
}

int backup_init(struct backup *backup, struct ctl *ctl, const char *passphrase_file)
{
	struct buf *text = &backup->passphrase;
	int r = 0;

	json_set_alloc_funcs(malloc, wipe_and_free); /* DNSSEC private keys arrive as JSON */
	backup->ctl = ctl;
	buf_init(text, PASSPHRASE_MAX_BYTES);
	buf_init(&backup->archive, BACKUP_MAX_BYTES);
	if (!passphrase_file) {
		buf_add(text, span_str(getenv("MERIDIAN_BACKUP_PASSPHRASE")));
	} else if (strcmp(passphrase_file, "-") == 0) {
		command_read_stdin(text);
	} else {
		r = small_file_read(passphrase_file, text);
	}
	unsetenv("MERIDIAN_BACKUP_PASSPHRASE"); /* the daemon must not inherit it */
	if (r < 0)
		return command_fail(ctl, COMMAND_FAILED,
				    "cannot read the file of --passphrase-file: %s", err_text(r));
	if (text->failed || backup_passphrase(backup).len < PASSPHRASE_MIN_BYTES)
		return command_fail(ctl, COMMAND_USAGE,
				    "a passphrase of %d to %d bytes is needed; pass "
				    "--passphrase-file, or set MERIDIAN_BACKUP_PASSPHRASE",
				    PASSPHRASE_MIN_BYTES, PASSPHRASE_MAX_BYTES);
	return COMMAND_OK;
}

void backup_fini(struct backup *backup)
{
	secret_buf_fini(&backup->passphrase);
	secret_buf_fini(&backup->archive);
	json_decref(backup->manifest);
	rollout_log_fini(&backup->log);
	crypto_wipe(backup, sizeof(*backup));
}

struct span backup_bundle(const struct backup *backup, const struct bundle_id *id)
{
	char hash[BUNDLE_HASH_TEXT];

	hex_write(span_of(id->hash, sizeof(id->hash)), hash);
	return backup_file_find(buf_span(&backup->archive), "bundles/", hash);
}

struct span backup_secret(const struct backup *backup, const struct secret_ref *ref)
{
	return backup_file_find(buf_span(&backup->archive), "secrets/", ref->id);
}

int backup_each_secret(const struct backup *backup, backup_secret_fn fn, void *arg)
{
	CLEANUP(json_drop) json_t *seen = json_object();
	char error[ROLLOUT_ERROR_MAX];
	struct secret_ref ref;
	int status = COMMAND_OK;

	for (size_t i = 0; status == COMMAND_OK && i <= backup->log.n_entries; i++) {
		const struct revision *revision =
			i ? &backup->log.entries[i - 1]->revision : &backup->head;
		struct span bytes = backup_bundle(backup, &revision->bundle);
		CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };

		if (bytes.len && bundle_parse(bytes, &bundle, error) < 0)
			return command_fail(backup->ctl, COMMAND_FAILED, "revision %" PRIu32 ": %s",
					    revision->number, error);
		for (size_t k = 0; status == COMMAND_OK && k < bundle.n_files; k++) {
			if (!secret_ref_of_file(bundle.files[k].path, bundle.files[k].content,
						&ref) ||
			    json_object_get(seen, ref.id))
				continue;
			json_object_set_new(seen, ref.id, json_true());
			status = fn(&ref, i == 0, arg);
		}
	}
	return status;
}

static const char *parse_backup_keys(struct backup *backup)
{
	struct span archive = buf_span(&backup->archive);
	struct span issuer = backup_file_find(archive, "state/identity/", ISSUER_KEY_FILE);
	struct span evictions =
		backup_file_find(archive, "state/identity/", IDENTITY_EVICTIONS_FILE);
	struct span more = backup_file_find(archive, "state/identity/", EVICTIONS_LONG_FILE);
	char error[IDENTITY_ERROR_MAX];
	struct verify_key *ca = NULL;

	if (keyring_parse(backup_file_find(archive, "state/identity/", IDENTITY_KEYRING_FILE),
			  &backup->keyring, error) < 0)
		return "its keyring is invalid";
	if (issuer.len && issuer_key_parse(issuer, &backup->issuer, error) < 0)
		return "its issuer key is invalid";
	bool is_valid =
		!evictions.len || (verify_key_new(backup->keyring.cluster_public, &ca) == 0 &&
				   evictions_read(ca, evictions, 0, &backup->evictions));
	if (is_valid && ca && more.len) {
		int r = evictions_merge(&backup->evictions, ca, more);

		is_valid = r == EVICTIONS_KNOWN || r == EVICTIONS_CHANGED;
	}
	verify_key_free(ca);
	return is_valid ? NULL : "its eviction list is invalid";
}

const char *backup_parse(struct backup *backup)
{
	struct span archive = buf_span(&backup->archive), rest = archive;
	char error[ROLLOUT_ERROR_MAX];
	struct bundle_id id;

	for (struct backup_entry entry; rest.len;) {
		if (!backup_file_next(&rest, &entry))
			return "it has an invalid entry";
	}
	const char *problem = parse_backup_keys(backup);
	if (problem)
		return problem;
	json_decref(backup->manifest);
	backup->manifest = json_from(backup_file_find(archive, "", "manifest"), API_MAX_BYTES,
				     error, sizeof(error));
	if (!json_is_object(backup->manifest))
		return "its manifest is invalid";
	rollout_log_fini(&backup->log);
	rollout_log_init(&backup->log, backup->keyring.cluster_public);
	(void)rollout_log_merge(&backup->log, &(struct rollout_context){ .now = MONO_ZERO },
				backup_file_find(archive, "", "log"), error);
	const struct rollout_entry *head = rollout_log_head(&backup->log);
	if (error[0] || !head ||
	    bundle_id_of(backup_bundle(backup, &head->revision.bundle), &id) < 0 ||
	    !bundle_id_equal(&id, &head->revision.bundle))
		return "its revisions are invalid";
	backup->head = head->revision;
	return NULL;
}

static const char *read_backup_archive(const char *path, struct span passphrase,
				       struct buf *archive)
{
	CLEANUP(buf_fini) struct buf file;
	int r = small_file_check_regular(path);

	buf_init(&file, BACKUP_FILE_MAX_BYTES);
	if (r == 0)
		r = small_file_read(path, &file);
	return r == -ENOTSUP ? "it is not a regular file"
	       : r < 0       ? err_text(r)
			     : backup_file_decrypt(buf_span(&file), passphrase, archive);
}

static const char *read_backup(struct backup *backup, const char *path, struct span passphrase)
{
	const struct operator_key *key = backup->ctl->api.signer;
	const char *problem = read_backup_archive(path, passphrase, &backup->archive);

	if (!problem)
		problem = backup_parse(backup);
	if (!problem && key &&
	    memcmp(key->ca_public, backup->keyring.cluster_public, CRYPTO_KEY_BYTES) != 0)
		problem = "it is from another cluster than the operator key";
	return problem;
}

void backup_load_earlier(const struct backup *backup, const char *path, struct backup *ret_earlier)
{
	*ret_earlier = (struct backup){ .ctl = backup->ctl };
	buf_init(&ret_earlier->archive, BACKUP_MAX_BYTES);
	if (read_backup(ret_earlier, path, backup_passphrase(backup)))
		backup_fini(ret_earlier);
}

int backup_load(struct backup *backup, const char *path)
{
	const char *problem = read_backup(backup, path, backup_passphrase(backup));

	if (problem)
		return command_fail(backup->ctl, COMMAND_FAILED,
				    "cannot restore %s: %s; nothing has changed", path, problem);
	JSON_EACH (name, json_object_get(backup->manifest, "missing"))
		command_warn(backup->ctl, "warning: this backup lacks %s",
			     json_is_string(name) ? json_string_value(name) : "-");
	return COMMAND_OK;
}

/* A mistyped path must not replace the passphrase or a key. */
static bool may_replace_with_backup(const char *path)
{
	char start[sizeof(BACKUP_MAGIC)] = "";

	if (small_file_check_regular(path) == -ENOTSUP)
		return false;
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd < 0 || read(fd, start, sizeof(start) - 1) == 0 ||
	       strcmp(start, BACKUP_MAGIC) == 0;
}

static const char *write_backup_file(const struct backup *backup, const char *path)
{
	CLEANUP(secret_buf_fini) struct buf bytes;

	buf_init(&bytes, BACKUP_FILE_MAX_BYTES);
	const char *problem =
		backup_file_encrypt(buf_span(&backup->archive), backup_passphrase(backup), &bytes);
	int r = problem ? 0 : small_file_write(path, buf_span(&bytes), 0600);
	if (problem || r < 0)
		return problem ? problem : err_text(r);
	buf_reset(&bytes);
	return read_backup_archive(path, backup_passphrase(backup), &bytes) ||
			       !span_eq(buf_span(&bytes), buf_span(&backup->archive))
		       ? "reading it back did not give the data that was written"
		       : NULL;
}

static int rename_and_sync(const char *from, const char *to)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%.*s.", (int)(basename(to) - to), to);
	CLEANUP(fd_drop) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 || rename(from, to) < 0 || fsync(fd) < 0 ? err_new(-errno) : 0;
}

int backup_save(const struct backup *backup, const char *path)
{
	char unverified[2 * SMALL_FILE_PATH_MAX];

	snprintf(unverified, sizeof(unverified), "%s.unverified%d", path, (int)getpid());
	const char *problem = may_replace_with_backup(path) ? write_backup_file(backup, unverified)
							    : "it exists and is not a backup";
	int r = problem ? 0 : rename_and_sync(unverified, path);
	if (!problem && r == 0)
		return COMMAND_OK;
	(void)unlink(unverified);
	return command_fail(backup->ctl, COMMAND_FAILED, "cannot write %s: %s; no backup was saved",
			    path, problem ? problem : err_text(r));
}
