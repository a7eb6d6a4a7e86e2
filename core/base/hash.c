/* SPDX-License-Identifier: Apache-2.0
 *
 * hash: XXH3 from libxxhash. The keyed hash replaces the whole XXH3 secret, because with only a
 * seed an attacker can find inputs that collide under every seed.
 */
#include "core/base/hash.h"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/base/disk_call.h"
#include "core/base/hash_avx2.h"
#include "core/base/must.h"

enum { AVX2_MIN_BYTES = 4096 };

static uint8_t secret[XXH3_SECRET_DEFAULT_SIZE];
static pthread_once_t secret_once = PTHREAD_ONCE_INIT;

static void hash_secret_init(void)
{
	_Static_assert(sizeof(secret) <= 256, "getentropy gives no more at once");
	MUST(getentropy(secret, sizeof(secret)) == 0);
}

uint64_t hash_keyed(struct span bytes)
{
	pthread_once(&secret_once, hash_secret_init);
	return XXH3_64bits_withSecret(bytes.at, bytes.len, secret, sizeof(secret));
}

uint64_t hash_fixed(struct span bytes, uint64_t seed)
{
#ifdef __x86_64__
	if (bytes.len >= AVX2_MIN_BYTES && __builtin_cpu_supports("avx2"))
		return hash_avx2_fixed(bytes, seed);
#endif
	return XXH3_64bits_withSeed(bytes.at, bytes.len, seed);
}

uint64_t hash_file_stamp(const char *path, uint64_t seed)
{
	struct stat st;
	struct {
		uint64_t seed, inode, size, s, ns;
	} identity = { .seed = seed };

	if (!path)
		return seed;
	if (disk_stat(path, &st) == 0) {
		identity.inode = st.st_ino;
		identity.size = (uint64_t)st.st_size;
		identity.s = (uint64_t)st.st_mtim.tv_sec;
		identity.ns = (uint64_t)st.st_mtim.tv_nsec;
	}
	return hash_fixed(span_of(&identity, sizeof(identity)), 0);
}

uint64_t hash_file_status(const char *path, uint64_t seed)
{
	struct stat st;

	if (!path || disk_stat(path, &st) < 0)
		st = (struct stat){ 0 };
	const uint64_t values[] = { st.st_dev,
				    st.st_ino,
				    (uint64_t)st.st_size,
				    (uint64_t)st.st_mtim.tv_sec,
				    (uint64_t)st.st_mtim.tv_nsec,
				    (uint64_t)st.st_ctim.tv_sec,
				    (uint64_t)st.st_ctim.tv_nsec };
	return hash_fixed(span_of(values, sizeof(values)), seed);
}
