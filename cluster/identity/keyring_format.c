/* SPDX-License-Identifier: Apache-2.0
 *
 * keyring_format: the parser stops at the first error, because a tool writes the file.
 */
#include "cluster/identity/keyring_format.h"

#include <stdio.h>

#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"

struct keyring_parser {
	struct keyring keyring;
	bool has_cluster, has_use, has_revision;
	uint8_t use;
	unsigned line;
	char *reterr;
};

static int keyring_error(const struct keyring_parser *parser, const char *text)
{
	snprintf(parser->reterr, KEYRING_ERROR_MAX, "line %u: %s", parser->line, text);
	return err_new(-EINVAL);
}

static int parse_secret_id(const struct keyring_parser *parser, struct span token, uint8_t *ret_id)
{
	uint64_t id;

	if (!span_to_u64(token, UINT8_MAX, &id) || id == 0)
		return keyring_error(parser, "expected a number from 1 to 255");
	*ret_id = (uint8_t)id;
	return 0;
}

static int parse_cluster_line(struct keyring_parser *parser, struct span value)
{
	if (parser->has_cluster)
		return keyring_error(parser, "a second `cluster`");
	if (!hex_read(value, parser->keyring.cluster_public, CRYPTO_KEY_BYTES))
		return keyring_error(parser, "expected `cluster` and 64 hexadecimal digits");
	parser->has_cluster = true;
	return 0;
}

static int parse_secret_line(struct keyring_parser *parser, struct span value)
{
	struct keyring *keyring = &parser->keyring;
	struct span id_token = SPAN_NONE;
	uint8_t id = 0;

	if (!span_cut(&value, ' ', &id_token))
		return keyring_error(parser,
				     "expected `secret`, a number and 64 hexadecimal digits");
	int r = parse_secret_id(parser, id_token, &id);
	if (r < 0)
		return err_pass(r);
	if (keyring_find(keyring, id))
		return keyring_error(parser, "another secret has that number");
	if (keyring->n_secrets == KEYRING_MAX_SECRETS)
		return keyring_error(parser, "more than 8 secrets");
	struct keyring_secret *secret = &keyring->secrets[keyring->n_secrets];
	if (!hex_read(span_trim(value), secret->bytes, CRYPTO_KEY_BYTES))
		return keyring_error(parser, "expected 64 hexadecimal digits after the number");
	secret->id = id;
	keyring->n_secrets++;
	return 0;
}

static int parse_use_line(struct keyring_parser *parser, struct span value)
{
	if (parser->has_use)
		return keyring_error(parser, "a second `use`");
	parser->has_use = true;
	return parse_secret_id(parser, value, &parser->use);
}

static int parse_revision_line(struct keyring_parser *parser, struct span value)
{
	if (parser->has_revision)
		return keyring_error(parser, "a second `revision`");
	parser->has_revision = true;
	if (!span_to_u64(value, UINT64_MAX / 2, &parser->keyring.revision))
		return keyring_error(parser, "expected a number");
	return 0;
}

static int parse_keyring_line(struct keyring_parser *parser, struct span line)
{
	struct span token = SPAN_NONE;

	line = span_trim(span_first(line, span_find(line, '#')));
	if (line.len == 0)
		return 0;
	(void)span_cut(&line, ' ', &token);
	line = span_trim(line);
	if (span_eq(token, SPAN_LIT("cluster")))
		return parse_cluster_line(parser, line);
	if (span_eq(token, SPAN_LIT("secret")))
		return parse_secret_line(parser, line);
	if (span_eq(token, SPAN_LIT("use")))
		return parse_use_line(parser, line);
	if (span_eq(token, SPAN_LIT("revision")))
		return parse_revision_line(parser, line);
	return 0; /* a keyword of a later release */
}

static int finish_keyring(struct keyring_parser *parser)
{
	struct keyring *keyring = &parser->keyring;

	if (!parser->has_cluster)
		return keyring_error(parser, "the file has no `cluster` line");
	if (keyring->n_secrets == 0)
		return keyring_error(parser, "the file has no `secret` line");
	if (!parser->has_use)
		return keyring_error(parser, "the file has no `use` line");
	const struct keyring_secret *used = keyring_find(keyring, parser->use);
	if (!used)
		return keyring_error(parser, "`use` names a secret that does not exist");
	keyring->in_use = (size_t)(used - keyring->secrets);
	return keyring_derive(keyring);
}

int keyring_parse(
	struct span text, struct keyring *ret_keyring,
	char *reterr) /* NOLINT(readability-non-const-parameter): written through the reading */
{
	struct keyring_parser parser = { .reterr = reterr };
	struct span line;
	int r = 0;

	if (text.len > KEYRING_MAX_BYTES) {
		r = keyring_error(&parser, "the file is longer than 8 KiB");
	} else {
		while (r == 0 && span_cut(&text, '\n', &line)) {
			parser.line++;
			r = parse_keyring_line(&parser, line);
		}
	}
	if (r == 0)
		r = finish_keyring(&parser);
	if (r == 0)
		*ret_keyring = parser.keyring;
	crypto_wipe(&parser.keyring, sizeof(parser.keyring));
	return r < 0 ? err_pass(r) : 0;
}

static uint64_t keyring_file_version(struct span start)
{
	return format_number_in_line(start, "version ");
}

static const struct format keyring_format = { keyring_file_version, FORMAT_PEEK_BYTES };
const struct state_file keyring_state_file = { .format = &keyring_format, .mode = 0600 };

int keyring_load(const char *path, struct keyring *ret_keyring, char *reterr)
{
	CLEANUP(secret_buf_fini) struct buf buf;

	buf_init(&buf, KEYRING_MAX_BYTES);
	int r = small_file_check_private(path);
	if (r == -EPERM) {
		snprintf(reterr, KEYRING_ERROR_MAX, SMALL_FILE_NOT_PRIVATE " %s", path);
		return err_pass(r);
	}
	if (r == 0)
		r = state_file_load(&keyring_state_file, path, &buf);
	if (r < 0) {
		snprintf(reterr, KEYRING_ERROR_MAX, "%s",
			 r == -ENOENT ? "the file is missing; check cluster.keyring, or copy "
					"cluster.keys from the CA directory"
				      : err_text(r));
		return err_pass(r);
	}
	return err_pass(keyring_parse(buf_span(&buf), ret_keyring, reterr));
}

void keyring_print(const struct keyring *keyring, struct buf *out)
{
	char hex[2 * CRYPTO_KEY_BYTES + 1];

	MUST(keyring->in_use < keyring->n_secrets);
	buf_add_str(out,
		    "# Meridian keyring: every member of the cluster has a copy, nobody else.\n");
	hex_write(span_of(keyring->cluster_public, CRYPTO_KEY_BYTES), hex);
	buf_printf(out, "cluster %s\n", hex);
	for (size_t i = 0; i < keyring->n_secrets; i++) {
		hex_write(span_of(keyring->secrets[i].bytes, CRYPTO_KEY_BYTES), hex);
		buf_printf(out, "secret %u %s\n", keyring->secrets[i].id, hex);
	}
	buf_printf(out, "use %u\n", keyring->secrets[keyring->in_use].id);
	if (keyring->revision > 0)
		buf_printf(out, "revision %llu\n", (unsigned long long)keyring->revision);
	crypto_wipe(hex, sizeof(hex));
}

int keyring_derive(struct keyring *keyring)
{
	uint8_t tag[KEYRING_TAG_BYTES];
	int r = crypto_hkdf_sha256(span_of(keyring->cluster_public, CRYPTO_KEY_BYTES), SPAN_NONE,
				   SPAN_LIT("meridian group tag"), tag, sizeof(tag));

	if (r < 0)
		return err_pass(r);
	memcpy(keyring->group_tag, tag, sizeof(tag));
	return 0;
}

const struct keyring_secret *keyring_find(const struct keyring *keyring, uint8_t id)
{
	for (size_t i = 0; i < keyring->n_secrets; i++) {
		if (keyring->secrets[i].id == id)
			return &keyring->secrets[i];
	}
	return NULL;
}

const struct keyring_secret *keyring_nth(const struct keyring *keyring, size_t n)
{
	if (n >= keyring->n_secrets)
		return NULL;
	if (n == 0)
		return &keyring->secrets[keyring->in_use];
	return &keyring->secrets[n <= keyring->in_use ? n - 1 : n];
}

int keyring_compare(const struct keyring *a, const struct keyring *b)
{
	if (a->revision != b->revision)
		return a->revision < b->revision ? -1 : 1;
	if (a->n_secrets != b->n_secrets)
		return a->n_secrets < b->n_secrets ? -1 : 1;
	for (size_t i = 0; i < a->n_secrets; i++) {
		const struct keyring_secret *x = &a->secrets[i], *y = &b->secrets[i];
		int by_bytes = memcmp(x->bytes, y->bytes, CRYPTO_KEY_BYTES);

		if (x->id != y->id)
			return x->id < y->id ? -1 : 1;
		if (by_bytes != 0)
			return by_bytes;
	}
	return (a->in_use > b->in_use) - (a->in_use < b->in_use);
}

int keyring_install(struct keyring *keyring, uint8_t id)
{
	struct keyring_secret secret = { .id = id };

	if (id == 0)
		return err_new(-EINVAL);
	if (keyring_find(keyring, id))
		return err_new(-EEXIST);
	if (keyring->n_secrets == KEYRING_MAX_SECRETS)
		return err_new(-ENOSPC);
	int r = crypto_random(secret.bytes, sizeof(secret.bytes));
	if (r < 0)
		return err_pass(r);
	keyring->secrets[keyring->n_secrets++] = secret;
	keyring->revision++;
	crypto_wipe(&secret, sizeof(secret));
	return 0;
}

int keyring_use(struct keyring *keyring, uint8_t id)
{
	const struct keyring_secret *secret = keyring_find(keyring, id);

	if (!secret)
		return err_new(-ENOENT);
	keyring->in_use = (size_t)(secret - keyring->secrets);
	keyring->revision++;
	return 0;
}

int keyring_remove(struct keyring *keyring, uint8_t id)
{
	const struct keyring_secret *secret = keyring_find(keyring, id);

	if (!secret)
		return err_new(-ENOENT);
	size_t at = (size_t)(secret - keyring->secrets);
	if (at == keyring->in_use)
		return err_new(-EBUSY);
	keyring->n_secrets--;
	memmove(&keyring->secrets[at], &keyring->secrets[at + 1],
		(keyring->n_secrets - at) * sizeof(keyring->secrets[0]));
	crypto_wipe(&keyring->secrets[keyring->n_secrets], sizeof(keyring->secrets[0]));
	keyring->in_use -= at < keyring->in_use;
	keyring->revision++;
	return 0;
}
