/* SPDX-License-Identifier: Apache-2.0
 *
 * server_identity: see the header.
 */
#include "gtm/conf/server_identity.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"

enum { MAX_SAID_BYTES = 255, MAX_SECRETS_BYTES = 4096 };

static struct span said(struct conf *conf, const char *const *value)
{
	struct span text = *value ? span_str(*value) : SPAN_NONE;

	if (text.len > MAX_SAID_BYTES)
		conf_fault(conf, value, "expected at most %d bytes, found %zu", MAX_SAID_BYTES,
			   text.len);
	return text;
}

static int read_secrets(struct conf *conf, const char *const *path,
			struct cookie_secrets *ret_secrets)
{
	struct buf text;

	buf_init(&text, MAX_SECRETS_BYTES);
	int r = small_file_check_private(*path);
	if (r == 0)
		r = small_file_read(*path, &text);
	if (r == -EPERM)
		conf_fault(conf, path, "%s: " SMALL_FILE_NOT_PRIVATE, *path);
	else if (r < 0 && r != -ENOMEM)
		conf_fault(conf, path, "%s cannot be read: %s", *path, err_text(r));
	else if (r == 0 && !cookie_secrets_read(buf_span(&text), ret_secrets))
		conf_fault(conf, path, "%s: expected 1 to %d lines of %d hexadecimal digits", *path,
			   COOKIE_MAX_SECRETS, 2 * SIPHASH_KEY_BYTES);
	crypto_wipe(text.at, text.len);
	buf_fini(&text);
	return r == -ENOMEM ? err_pass(r) : 0;
}

int gtm_self_read(struct conf *conf, const struct gtm_dns_conf *dns, struct server_self *ret_self)
{
	ret_self->nsid = said(conf, &dns->nsid);
	ret_self->identity = said(conf, &dns->identity);
	ret_self->version = said(conf, &dns->version);
	if (!dns->cookie_secrets)
		return cookie_secrets_now() ? 0 : err_new(-EIO);
	return err_pass(read_secrets(conf, &dns->cookie_secrets, &ret_self->cookies));
}
