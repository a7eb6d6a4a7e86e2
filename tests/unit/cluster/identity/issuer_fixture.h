/* SPDX-License-Identifier: Apache-2.0
 *
 * issuer_fixture: a CA with an issuer and one member key, in memory.
 */
#pragma once

#include "cluster/identity/issuer_key.h"
#include "tests/unit/cluster/fixture.h"

enum { ISSUER_END_S = FIXTURE_NOW_S + 100 * 86400 };

struct chain {
	struct sign_key *ca, *member;
	struct verify_key *verify;
	struct issuer_key issuer;
	struct certificate request, seen;
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	size_t len;
	char error[IDENTITY_ERROR_MAX];
};

static inline struct chain chain_new(uint8_t number)
{
	const uint8_t ca_seed[CRYPTO_KEY_BYTES] = { number },
		      seed[CRYPTO_KEY_BYTES] = { 0, number };
	struct chain c = { .request = { .name = "a", .region = "r", .roles = ROLE_EDGE } };

	assert_int_equal(sign_key_new(ca_seed, &c.ca), 0);
	assert_int_equal(sign_key_new(seed, &c.member), 0);
	assert_int_equal(issuer_key_generate(c.ca, ISSUER_END_S, &c.issuer), 0);
	assert_int_equal(verify_key_new(c.issuer.file.ca_public, &c.verify), 0);
	sign_key_public(c.member, c.request.public_key);
	return c;
}

static inline void chain_free(struct chain *c)
{
	sign_key_free(c->ca);
	sign_key_free(c->member);
	verify_key_free(c->verify);
}

static inline int chain_issue(struct chain *c, int64_t wall_s)
{
	return issuer_key_issue(&c->issuer, &c->request, wall_s, c->bytes, &c->len, c->error);
}

static inline int chain_check(struct chain *c, int64_t wall_s)
{
	return certificate_check(c->verify, span_of(c->bytes, c->len), wall_s, &c->seen);
}
