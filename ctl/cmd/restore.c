/* SPDX-License-Identifier: Apache-2.0
 *
 * restore: `meridianctl restore` recovers a GTM, the secrets or the configuration from a backup.
 */
#include <sys/stat.h>

#include "core/base/error.h"
#include "ctl/backup/backup.h"
#include "ctl/rollout/rollout_client.h"
#include "ctl/secret/secret_client.h"

static void print_restore_count(struct ctl *ctl, const char *key, size_t n)
{
	CLEANUP(json_drop) json_t *json = json_pack("{s:I}", key, (json_int_t)n);

	if (ctl->as_json)
		command_print_json(ctl, json);
}

/* ---- --secrets ---- */

struct redelivery {
	const struct backup *backup;
	const json_t *members;
	size_t n_delivered;
	int status;
};

/* A region without members must not keep the others from getting their secrets. */
static int redeliver_secret(const struct secret_ref *ref, bool is_current, void *arg)
{
	struct redelivery *delivery = arg;
	struct span salted = backup_secret(delivery->backup, ref);
	int status = salted.len ? secret_client_deliver(delivery->backup->ctl, delivery->members,
							ref, salted)
				: COMMAND_FAILED;

	delivery->n_delivered += status == COMMAND_OK;
	if (is_current && status != COMMAND_OK)
		delivery->status = status;
	return status == COMMAND_FORBIDDEN ? status : COMMAND_OK;
}

static int restore_secrets(const struct backup *backup)
{
	CLEANUP(rollout_client_fini) struct rollout_client client = { .ctl = backup->ctl };
	int status = command_operator_key(backup->ctl)
			     ? rollout_client_connect(&client, "/rollout", false)
			     : COMMAND_FORBIDDEN;
	struct redelivery delivery = { backup,
				       .members = json_object_get(client.state, "members") };

	if (status == COMMAND_OK)
		status = backup_each_secret(backup, redeliver_secret, &delivery);
	if (status != COMMAND_OK)
		return status;
	print_restore_count(backup->ctl, "delivered", delivery.n_delivered);
	rollout_say(backup->ctl, "secret values delivered: %zu", delivery.n_delivered);
	return delivery.status;
}

/* ---- --extract ---- */

/* A secret that was a file of the directory becomes one again. Named secrets stay in the cluster.
 * Returns how many files it has written. */
static int extract_revision_file(const struct backup *backup, const char *dir,
				 struct bundle_file file)
{
	char path[SMALL_FILE_PATH_MAX];
	struct secret_ref ref;
	char name[sizeof(ref.name)];

	if (secret_is_copy(file.path))
		return 0;
	if (secret_ref_of_file(file.path, file.content, &ref)) {
		struct span salted = backup_secret(backup, &ref);

		if (!secret_ref_is_file(&ref) || !secret_ref_matches(&ref, salted) ||
		    !secret_ref_file_name(span_str(ref.name), name, sizeof(name)))
			return 0;
		file = (struct bundle_file){ name, span_from(salted, SECRET_SALT_BYTES) };
	}
	int r = small_file_path(dir, file.path, path);
	if (r == 0)
		r = make_parent_dirs(path, strlen(dir), 0700);
	if (r == 0)
		r = small_file_write_nosync(path, file.content, 0600);
	return r < 0 ? err_pass(r) : 1;
}

static int restore_directory(const struct backup *backup, const char *dir)
{
	CLEANUP(bundle_fini) struct bundle bundle = { .n_files = 0 };
	char error[ROLLOUT_ERROR_MAX];
	size_t n_files = 0;

	if (bundle_parse(backup_bundle(backup, &backup->head.bundle), &bundle, error) < 0)
		return command_fail(backup->ctl, COMMAND_FAILED, "%s", error);
	int r = mkdir(dir, 0700) < 0 ? -errno : 0;
	for (size_t i = 0; r >= 0 && i < bundle.n_files; i++) {
		r = extract_revision_file(backup, dir, bundle.files[i]);
		n_files += r > 0;
	}
	if (r < 0)
		return command_fail(backup->ctl, COMMAND_FAILED,
				    "cannot create %s: %s; name a new directory", dir, err_text(r));
	print_restore_count(backup->ctl, "files", n_files);
	rollout_say(backup->ctl, "wrote the files of revision %" PRIu32 " to %s",
		    backup->head.number, dir);
	return COMMAND_OK;
}

static int cmd_restore(struct ctl *ctl, int argc, char **argv)
{
	enum { FIRST_GTM_OPTION = 3 };
	const char *passphrase_file = NULL, *extract = NULL, *keys = NULL, *seeds = NULL;
	struct join_options given = { .name = NULL };
	bool wants_secrets = false, wants_gtm = false;
	const struct command_option options[] = {
		{ "passphrase-file", &passphrase_file, NULL },
		{ "secrets", NULL, &wants_secrets },
		{ "extract", &extract, NULL },
		[FIRST_GTM_OPTION] = { "keys", &keys, NULL },
		{ "seeds", &seeds, NULL },
		JOIN_HOST_OPTIONS(given),
		{ .name = NULL },
	};
	CLEANUP(buf_fini) struct buf networks;
	CLEANUP(backup_fini) struct backup backup = { .ctl = ctl };

	command_option_list(argc, argv, "--allow-metrics", &networks);
	if (command_options(ctl, options, &argc, argv) != COMMAND_OK)
		return COMMAND_USAGE;
	if (networks.len && buf_text(&networks))
		given.metrics = buf_text(&networks);
	for (const struct command_option *option = &options[FIRST_GTM_OPTION]; option->name;
	     option++)
		wants_gtm |= option->value ? *option->value != NULL : *option->flag;
	if (argc != 2 || wants_gtm + wants_secrets + (extract != NULL) != 1 ||
	    (wants_gtm && !given.address))
		return command_usage(ctl);
	int status = backup_init(&backup, ctl, passphrase_file);
	if (status == COMMAND_OK)
		status = backup_load(&backup, argv[1]);
	if (status != COMMAND_OK)
		return status;
	if (extract)
		return restore_directory(&backup, extract);
	return wants_secrets ? restore_secrets(&backup) : restore_gtm(&backup, given, keys, seeds);
}

/* clang-format off */
const struct command command_restore = {
	.name = "restore",
	.summary = "recover a lost cluster from a backup",
	.forms = COMMAND_FORMS(
		{ "FILE --address IP [--passphrase-file FILE] [--keys DIRECTORY] [--seeds ADDRESSES] [--name NAME] [--region REGION] [--listen IP] [--directory DIRECTORY] [--allow-directory DIRECTORY] [--allow-metrics NETWORKS] [--allow-drills] [--no-start]",
		  "Sets up this host as a GTM with the backup's state, and starts it. Surviving members "
		  "connect automatically. The name and the region default to those of the GTM in the "
		  "backup. The options that are not described here are those of join." },
		{ "FILE --secrets [--passphrase-file FILE]",
		  "Delivers the backup's secrets to live members of their roles and regions, after all "
		  "their holders were lost. Needs an operator key." },
		{ "FILE --extract DIRECTORY [--passphrase-file FILE]",
		  "Verifies the backup, and writes its configuration to a new directory. Needs no cluster." }),
	.options = COMMAND_FORMS(
		{ "--passphrase-file FILE",
		  "The file with the passphrase, or - for standard input. The default is the "
		  "passphrase in $MERIDIAN_BACKUP_PASSPHRASE." },
		{ "--keys DIRECTORY",
		  "A directory with any of cluster.keys, issuer.key and evictions, if they have changed "
		  "since the backup." },
		{ "--seeds ADDRESSES",
		  "The members to contact, as IP[:PORT] separated by commas, or none. The default is "
		  "the members in the backup." }),
	.run = cmd_restore,
};
/* clang-format on */
