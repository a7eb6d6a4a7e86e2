/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_stage: see the header.
 */
#include "tests/unit/gtm/dnssec/sign_stage.h"

#include <dirent.h>
#include <stdio.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "gtm/dnssec/key_roles.h"
#include "gtm/zone/zone_file_parse.h"

struct key_folder *key_folder_new(void)
{
	struct key_folder *folder = calloc(1, sizeof(*folder));

	MUST(folder);
	snprintf(folder->path, sizeof(folder->path), "/tmp/test-keys-XXXXXX");
	MUST(mkdtemp(folder->path));
	buf_init(&folder->errors, 65536);
	return folder;
}

void key_folder_put(struct key_folder *folder, const char *name, const char *text)
{
	char path[SMALL_FILE_PATH_MAX];

	MUST(small_file_path(folder->path, name, path) == 0);
	MUST(small_file_write_nosync(path, span_str(text), 0600) == 0);
}

int key_folder_read(struct key_folder *folder)
{
	dnskeys_free(&folder->keys);
	buf_reset(&folder->errors);
	int r = dnskeys_read(folder->path, SPAN_LIT("\7example\3com\0"), &folder->errors,
			     &folder->keys);
	if (r == 0)
		key_roles_assign(&folder->keys, KEY_NOW_S, 0);
	return r;
}

void key_folder_free(struct key_folder *folder)
{
	DIR *dir = opendir(folder->path);
	char path[SMALL_FILE_PATH_MAX];

	for (struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
		MUST(small_file_path(folder->path, entry->d_name, path) == 0);
		unlink(path); /* but for "." and ".." */
	}
	closedir(dir);
	rmdir(folder->path);
	dnskeys_free(&folder->keys);
	buf_fini(&folder->errors);
	free(folder);
}

struct key_folder *key_folder_ready(void)
{
	struct key_folder *folder = key_folder_new();

	key_folder_put(folder, KEY_NAME ".key", KEY_TEXT);
	key_folder_put(folder, KEY_NAME ".private", SECRET_TEXT);
	MUST(key_folder_read(folder) == 0);
	return folder;
}

int key_folder_try(struct key_folder *folder, const char *text, const struct zone_signer *signer,
		   struct zone **ret_zone)
{
	const struct zone_steer_name steered = { "www.example.com",
						 { .has_a = true, .has_aaaa = true } };
	char path[SMALL_FILE_PATH_MAX];

	key_folder_put(folder, "zone", text);
	MUST(small_file_path(folder->path, "zone", path) == 0);
	const struct zone_source source = { .path = path,
					    .origin = "example.com",
					    .steer = &steered,
					    .n_steer = 1,
					    .sign = zone_sign,
					    .signer = signer };
	buf_reset(&folder->errors);
	return zone_load(&source, &folder->errors, ret_zone);
}

struct zone *key_folder_sign(struct key_folder *folder, const char *text,
			     const struct zone_signer *signer)
{
	struct zone *zone;

	MUST(key_folder_try(folder, text, signer, &zone) == 0);
	return zone;
}
