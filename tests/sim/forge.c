/* SPDX-License-Identifier: Apache-2.0
 *
 * forge: signatures that cost a hash instead of a curve, and a member without scruples. A signature
 * is a keyed hash; only the harness knows the keys, so the core can forge as little as with
 * Ed25519.
 */
#include "sim.h"

#include "core/base/must.h"
#include "core/base/obj.h"

static uint64_t secret_of(const struct member_id *id)
{
	return hash_fixed(span_of(id->bytes, MEMBER_ID_BYTES), 0x5ec7e7);
}

static void make_signature(uint64_t secret, struct span bytes, uint8_t ret[SWIM_SIGNATURE_BYTES])
{
	uint64_t hash = hash_fixed(bytes, secret);

	memset(ret, 0, SWIM_SIGNATURE_BYTES);
	memcpy(ret, &hash, sizeof(hash));
}

static int env_sign(void *arg, struct span bytes, uint8_t ret_signature[SWIM_SIGNATURE_BYTES])
{
	const struct host *host = arg;

	make_signature(secret_of(&host->id), bytes, ret_signature);
	return 0;
}

/* A member's key is its host. */
static void *env_key_open(void *arg, const struct member_id *id, struct span certificate)
{
	const struct world *world = ((const struct host *)arg)->world;
	struct host *owner = &world->hosts[world_host_of(world, id)];
	bool is_his = span_eq(certificate, span_of(owner->certificate, sizeof(owner->certificate)));

	return is_his || world->breakage == BREAK_SIGNATURES ? owner : NULL;
}

static void env_key_close(void *arg, void *key)
{
	(void)arg;
	(void)key;
}

static bool env_verify(void *arg, void *key, struct span bytes,
		       const uint8_t signature[SWIM_SIGNATURE_BYTES])
{
	const struct host *host = arg, *owner = key;
	uint8_t right[SWIM_SIGNATURE_BYTES];

	make_signature(secret_of(&owner->id), bytes, right);
	return memcmp(right, signature, sizeof(right)) == 0 ||
	       host->world->breakage == BREAK_SIGNATURES;
}

static bool env_is_urgent(uint32_t key)
{
	return key == URGENT_KEY || fact_is_urgent(key);
}

static const struct certificate *certificate_of(void *key)
{
	return &((const struct host *)key)->certified;
}

void forge_identity(struct host *host)
{
	host->env = (struct swim_env){ .arg = host,
				       .sign = env_sign,
				       .key_open = env_key_open,
				       .key_close = env_key_close,
				       .verify = env_verify,
				       .is_urgent = env_is_urgent,
				       .is_progress = fact_is_progress,
				       .is_bulk = fact_is_summary };
	host->conf.env = &host->env;
	host->conf.certificate = certificate_of;
	host->certified = (struct certificate){ .id = host->id, .roles = host->conf.role };
	snprintf(host->certified.name, CERTIFICATE_NAME_MAX, "host-%td", host - host->world->hosts);
	snprintf(host->certified.region, CERTIFICATE_NAME_MAX, "region-%zu", host->region);
	memcpy(host->certificate, host->id.bytes, MEMBER_ID_BYTES);
}

/* A NodeFact with nothing but a version, which spells three numbers: a letter for four bits. */
enum { FACT_BYTES = 64, FACT_HEAD_BYTES = 2, VERSION_TAG = 0x2a, LETTERS = 16 };

size_t fact_content(size_t host, uint32_t key, uint64_t sequence, uint8_t at[FACT_BYTES])
{
	const uint64_t parts[] = { sequence, host, key };

	memset(at, '-', FACT_BYTES);
	at[0] = VERSION_TAG;
	at[1] = FACT_BYTES - FACT_HEAD_BYTES;
	for (size_t i = 0; i < LETTERS * ARRAY_LEN(parts); i++)
		at[FACT_HEAD_BYTES + i] =
			(uint8_t)('a' + (parts[i / LETTERS] >> i % LETTERS * 4 & 15));
	return FACT_BYTES;
}

bool fact_sequence(struct span bytes, size_t host, uint32_t key, uint64_t *ret_sequence)
{
	uint64_t parts[3] = { 0 };

	if (bytes.len == FACT_BYTES)
		bytes = span_from(bytes, FACT_HEAD_BYTES);
	if (bytes.len != FACT_BYTES - FACT_HEAD_BYTES)
		return false;
	for (size_t i = 0; i < LETTERS * ARRAY_LEN(parts); i++)
		parts[i / LETTERS] |= (uint64_t)(bytes.at[i] - 'a') << i % LETTERS * 4;
	*ret_sequence = parts[0];
	return parts[1] == host && parts[2] == key;
}

static void send_claims(struct world *world, size_t from, size_t to, const struct swim_claim *claim,
			const struct swim_fact *fact)
{
	struct swim_send send = {
		.to_known = true,
		.to = world->hosts[to].id,
		.addr = world->hosts[to].addr,
		.via = SWIM_UDP,
		.message = { .kind = SWIM_GOSSIP,
			     .claims = claim,
			     .n_claims = claim != NULL,
			     .facts = fact,
			     .n_facts = fact != NULL },
	};

	net_send(world, from, &send);
}

static struct swim_claim false_claim(struct world *world, size_t from, size_t about)
{
	const struct host *victim = &world->hosts[about], *other = &world->hosts[from];
	enum swim_claim_kind kind = (enum swim_claim_kind)rng_below(&world->rng, 4);
	struct swim_claim claim = {
		.kind = kind,
		.subject = victim->id,
		.incarnation = victim->top_incarnation + rng_below(&world->rng, 3),
		.signer = kind == SWIM_SUSPECT || kind == SWIM_DEAD ? other->id : victim->id,
		.refused = kind == SWIM_SUSPECT,
		.addr = other->addr,
		.protocol_min = 1,
		.protocol_max = 1,
		.certificate = span_of(victim->certificate, sizeof(victim->certificate)),
	};

	/* A third one is made to have said it. */
	if (kind == SWIM_SUSPECT || kind == SWIM_DEAD) {
		size_t third = rng_below(&world->rng, world->n_hosts);

		if (third != about)
			claim.signer = world->hosts[third].id;
	}
	for (size_t i = 0; i < 8; i++)
		claim.signature[i] = (uint8_t)rng_u64(&world->rng);
	return claim;
}

void forge_send(struct world *world, size_t from, size_t to)
{
	size_t about = rng_below(&world->rng, world->n_hosts);

	if (about == from)
		return;
	if (rng_below(&world->rng, 2)) {
		struct swim_claim claim = false_claim(world, from, about);

		send_claims(world, from, to, &claim, NULL);
		return;
	}
	uint8_t content[64];
	uint32_t key = (uint32_t)rng_below(&world->rng, N_KEYS);
	struct swim_fact fact = {
		.owner = world->hosts[about].id,
		.key = key,
		.generation = world->hosts[about].top_incarnation + rng_below(&world->rng, 2),
		.version = 1000000,
		.bytes = span_of(content, fact_content(about, key, UINT64_MAX, content)),
	};

	send_claims(world, from, to, NULL, &fact);
}

static struct swim_claim true_accusation(struct world *world, enum swim_claim_kind kind,
					 size_t from, size_t accused)
{
	uint8_t bytes[SWIM_SIGNED_CLAIM_MAX];
	struct swim_claim claim = {
		.kind = kind,
		.refused = kind == SWIM_SUSPECT, /* else the accused would be asked */
		.subject = world->hosts[accused].id,
		.incarnation = world->hosts[accused].top_incarnation,
		.signer = world->hosts[from].id,
	};
	size_t len = claim_signed_bytes(&claim, SWIM_WAN, bytes);

	make_signature(secret_of(&claim.signer), span_of(bytes, len), claim.signature);
	return claim;
}

void forge_accuse(struct world *world, size_t n_accusers, size_t to, size_t accused)
{
	struct swim_claim claims[2] = {
		true_accusation(world, n_accusers > 1 ? SWIM_SUSPECT : SWIM_DEAD, 0, accused),
		true_accusation(world, SWIM_DEAD, 1, accused),
	};
	struct swim_send send = {
		.to_known = true,
		.to = world->hosts[to].id,
		.addr = world->hosts[to].addr,
		.via = SWIM_UDP,
		.message = { .kind = SWIM_GOSSIP, .claims = claims, .n_claims = n_accusers },
	};

	net_send(world, 0, &send);
}
