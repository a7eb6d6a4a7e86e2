/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_ref: a file's reference is named by a hash of its path, so all are in one directory.
 */
#include "core/conf/secret_ref.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/crypto.h"
#include "core/base/small_file.h"

static const char *const role_texts[] = { "", "edge", "gtm", "edge,gtm" };

bool secret_ref_name_ok(struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		if (!isalnum(name.at[i]) && (i == 0 || !name.at[i] || !strchr("-_.", name.at[i])))
			return false;
	}
	return name.len > 0 && name.len < SECRET_NAME_MAX;
}

bool secret_ref_file_name(struct span path, char *ret_name, size_t size)
{
	snprintf(ret_name, size, ".");
	for (struct span part; span_cut(&path, '/', &part);) {
		char *slash = strrchr(ret_name, '/');
		size_t len = strlen(ret_name);
		bool is_parent = span_eq(part, SPAN_LIT(".."));

		if (is_parent ? !slash : len + part.len + 2 > size)
			return false;
		if (is_parent)
			*slash = '\0';
		else if (part.len && !span_eq(part, SPAN_LIT(".")))
			snprintf(ret_name + len, size - len, "/%.*s", SPAN_FMT(part));
	}
	return true;
}

bool secret_is_copy(const char *path)
{
	return span_starts(span_str(path), SPAN_LIT(SECRET_COPY_DIR "/"));
}

bool secret_ref_is_file(const struct secret_ref *ref)
{
	return span_starts(span_str(ref->name), SPAN_LIT(SECRET_FILE_PREFIX));
}

const char *secret_ref_roles_text(unsigned roles)
{
	MUST(roles < ARRAY_LEN(role_texts));
	return role_texts[roles];
}

unsigned secret_ref_roles_parse(const char *text)
{
	unsigned roles = 0;

	for (struct span rest = span_str(text), word; span_cut(&rest, ',', &word);) {
		unsigned role = 2;

		while (role && !span_ieq(word, span_str(role_texts[role])))
			role--;
		if (!role)
			return 0;
		roles |= role;
	}
	return roles;
}

const char *secret_ref_path(const char *name, char ret_path[SECRET_REF_PATH_MAX])
{
	uint8_t hash[CRYPTO_HASH_BYTES] = { 0 };
	char hashed[2 * SECRET_ID_BYTES + 2] = "_";

	if (!secret_ref_name_ok(span_str(name))) {
		(void)crypto_sha256(span_str(name), hash);
		hex_write(span_of(hash, SECRET_ID_BYTES), hashed + 1);
		name = hashed;
	}
	snprintf(ret_path, SECRET_REF_PATH_MAX, SECRET_REF_DIR "/%.127s", name);
	return ret_path;
}

bool secret_ref_set_id(struct secret_ref *ref, struct span salted)
{
	const char *role = secret_ref_roles_text(ref->roles);
	const struct span parts[] = { span_of(ref->name, strlen(ref->name) + 1),
				      span_of(role, strlen(role) + 1),
				      span_of(ref->regions, strlen(ref->regions) + 1),
				      span_from(salted, SECRET_SALT_BYTES) };
	uint8_t mac[CRYPTO_MAX_MAC_BYTES];
	size_t len;

	if (salted.len <= SECRET_SALT_BYTES || salted.len > SECRET_SALTED_MAX_BYTES ||
	    crypto_hmac("SHA256", span_first(salted, SECRET_SALT_BYTES), parts, ARRAY_LEN(parts),
			mac, &len) < 0)
		return false;
	hex_write(span_of(mac, SECRET_ID_BYTES), ref->id);
	return true;
}

bool secret_ref_matches(const struct secret_ref *ref, struct span salted)
{
	struct secret_ref actual = *ref;

	return secret_ref_set_id(&actual, salted) &&
	       crypto_equal(span_str(actual.id), span_str(ref->id));
}

void secret_ref_print(const struct secret_ref *ref, struct buf *out)
{
	CLEANUP(json_drop)
	json_t *json = json_pack("{s:i, s:s, s:s, s:s, s:s}", "version", 1, "name", ref->name,
				 "role", secret_ref_roles_text(ref->roles), "regions", ref->regions,
				 "id", ref->id);

	json_into(out, json);
	buf_add_byte(out, '\n');
}

bool secret_ref_parse(struct span *rest, struct secret_ref *ret_ref)
{
	const char *name, *role, *regions, *id;
	uint8_t id_bytes[SECRET_ID_BYTES];
	struct span line = SPAN_NONE;
	json_int_t version;
	char why[160];

	(void)span_cut(rest, '\n', &line);
	CLEANUP(json_drop) json_t *json = json_from(line, SECRET_REF_MAX_BYTES, why, sizeof(why));
	if (json_unpack(json, "{s:I, s:s, s:s, s:s, s:s}", "version", &version, "name", &name,
			"role", &role, "regions", &regions, "id", &id) < 0 ||
	    version != 1 || strlen(name) >= sizeof(ret_ref->name) ||
	    strlen(regions) >= sizeof(ret_ref->regions) ||
	    !hex_read(span_str(id), id_bytes, sizeof(id_bytes)))
		return false;
	*ret_ref = (struct secret_ref){ .roles = secret_ref_roles_parse(role) };
	memcpy(ret_ref->name, name, strlen(name) + 1);
	memcpy(ret_ref->regions, regions, strlen(regions) + 1);
	memcpy(ret_ref->id, id, sizeof(ret_ref->id));
	return ret_ref->roles &&
	       (secret_ref_name_ok(span_str(name)) || secret_ref_is_file(ret_ref));
}

bool secret_ref_of_file(const char *path, struct span content, struct secret_ref *ret_ref)
{
	char expected[SECRET_REF_PATH_MAX];

	return span_starts(span_str(path), SPAN_LIT(SECRET_REF_DIR "/")) &&
	       secret_ref_parse(&content, ret_ref) &&
	       strcmp(path, secret_ref_path(ret_ref->name, expected)) == 0;
}
