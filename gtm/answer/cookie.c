/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie: the server cookie is a version, three zero bytes, a timestamp, and a hash over these, the
 * client cookie and the client's address.
 */
#include "gtm/answer/cookie.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "gtm/zone/wire.h"

enum {
	VERSION = 1,
	TIME_AT = COOKIE_CLIENT_BYTES + 4,
	HASH_AT = TIME_AT + 4,
	MAX_AGE_S = 3600, /* RFC 9018 4.3 */
	MAX_AHEAD_S = 300,
};

/* Never freed: workers may still read older generations, and only one is added per day. */
struct generation {
	struct cookie_secrets secrets;
	const struct generation *previous;
};
static struct generation local_secret;
static _Atomic(const struct generation *) newest;

static void generate_local_secret(void)
{
	if (crypto_random(local_secret.secrets.keys[0], SIPHASH_KEY_BYTES) < 0)
		return;
	local_secret.secrets.n = 1;
	atomic_store_explicit(&newest, &local_secret, memory_order_release);
}

const struct cookie_secrets *cookie_secrets_now(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, generate_local_secret);
	const struct generation *at = atomic_load_explicit(&newest, memory_order_acquire);
	return at ? &at->secrets : NULL;
}

int cookie_secrets_share(const struct cookie_secrets *shared)
{
	struct generation *next = malloc(sizeof(*next));

	if (!next || !cookie_secrets_now()) {
		free(next);
		return err_new(-ENOMEM);
	}
	MUST(shared->n < COOKIE_MAX_SECRETS);
	*next = (struct generation){ *shared, atomic_load(&newest) };
	memcpy(next->secrets.keys[next->secrets.n++], local_secret.secrets.keys[0],
	       SIPHASH_KEY_BYTES);
	atomic_store_explicit(&newest, next, memory_order_release);
	return 0;
}

bool cookie_secrets_read(struct span text, struct cookie_secrets *ret_secrets)
{
	struct span line;

	ret_secrets->n = 0;
	while (text.len && span_cut(&text, '\n', &line)) {
		line = span_trim(line);
		if (line.len == 0)
			continue;
		if (ret_secrets->n == COOKIE_MAX_SECRETS ||
		    !hex_read(line, ret_secrets->keys[ret_secrets->n], SIPHASH_KEY_BYTES))
			return false;
		ret_secrets->n++;
	}
	return ret_secrets->n > 0;
}

/* Hashes the first HASH_AT bytes of the cookie, and the address. */
static void put_cookie_hash(const uint8_t *key, const uint8_t *cookie, const struct addr *from,
			    uint8_t *ret_hash)
{
	uint8_t input[HASH_AT + 16];
	struct span ip = addr_ip(from);

	memcpy(input, cookie, HASH_AT);
	if (ip.len)
		memcpy(input + HASH_AT, ip.at, ip.len);
	uint64_t hash = siphash(key, span_of(input, HASH_AT + ip.len));
	for (size_t i = 0; i < sizeof(hash); i++)
		ret_hash[i] = (uint8_t)(hash >> 8 * i);
}

void cookie_make(const struct cookie_secrets *secrets, struct span cookie, const struct addr *from,
		 int64_t now_s, uint8_t ret_cookie[COOKIE_BYTES])
{
	MUST(cookie.len >= COOKIE_CLIENT_BYTES);
	memcpy(ret_cookie, cookie.at, COOKIE_CLIENT_BYTES);
	wire_put_u32(ret_cookie + COOKIE_CLIENT_BYTES, (uint32_t)VERSION << 24);
	wire_put_u32(ret_cookie + TIME_AT, (uint32_t)now_s);
	put_cookie_hash(secrets->keys[0], ret_cookie, from, ret_cookie + HASH_AT);
}

bool cookie_is_valid(const struct cookie_secrets *secrets, struct span cookie,
		     const struct addr *from, int64_t now_s)
{
	uint8_t hash[COOKIE_BYTES - HASH_AT];

	if (cookie.len != COOKIE_BYTES || cookie.at[COOKIE_CLIENT_BYTES] != VERSION)
		return false;
	/* Serial number arithmetic (RFC 1982): the timestamp wraps in 2106. */
	int32_t age_s = (int32_t)((uint32_t)now_s - wire_get_u32(cookie.at + TIME_AT));
	if (age_s > MAX_AGE_S || age_s < -MAX_AHEAD_S)
		return false;
	for (size_t i = 0; i < secrets->n; i++) {
		put_cookie_hash(secrets->keys[i], cookie.at, from, hash);
		if (crypto_equal(span_from(cookie, HASH_AT), span_of(hash, sizeof(hash))))
			return true;
	}
	return false;
}
