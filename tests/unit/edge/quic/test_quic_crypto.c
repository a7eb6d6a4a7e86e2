/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/quic/quic_crypto, with the vectors of RFC 9001 appendix A.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/tls/tls_quic_keys.h"
#include "edge/quic/quic_crypto.h"
#include "tests/unit/hex.h"

#define A1_CLIENT_SECRET "c00cf151ca5be075ed0ebfb5c80323c42d6b7db67881289af4008f1f6c357aea"
#define A1_SERVER_SECRET "3c199828fd139efd216c155ad844cc81fb82fa8d7446fa7d78be803acdda951b"
#define A5_SECRET        "9ac312a7f877468ebe69422748ad00a15443f18203a07d6060f688f30f21632b"

static ngtcp2_cid id_of(struct span bytes)
{
	ngtcp2_cid id;

	ngtcp2_cid_init(&id, bytes.at, bytes.len);
	return id;
}

static ngtcp2_pkt_hd client_initial(void)
{
	return (ngtcp2_pkt_hd){ .version = NGTCP2_PROTO_VER_V1,
				.dcid = id_of(HEX("8394c8f03e515708")) };
}

static ngtcp2_callbacks crypto_callbacks(void)
{
	ngtcp2_callbacks callbacks = { 0 };

	quic_crypto_set_callbacks(&callbacks);
	return callbacks;
}

static void mask_compute(uint16_t suite, struct span secret, const uint8_t *sample,
			 uint8_t *ret_mask)
{
	const ngtcp2_crypto_cipher_ctx ctx = { header_key_new(tls13_suite_find(suite), secret) };

	for (int i = 0; i < 2; i++) /* the first use must not affect the second */
		assert_int_equal(crypto_callbacks().hp_mask(ret_mask, NULL, &ctx, sample), 0);
	header_key_free(ctx.native_handle);
}

static void header_masks_match_a2_and_a5(void **state)
{
	uint8_t mask[NGTCP2_HP_SAMPLELEN];

	(void)state;
	mask_compute(TLS13_AES_128_GCM_SHA256, HEX(A1_CLIENT_SECRET),
		     HEX("d1b1c98dd7689fb8ec11d242b123dc9b").at, mask);
	assert_hex_equal(mask, "437b9aec36");
	mask_compute(0x1303, HEX(A5_SECRET), HEX("5e5cd55c41f69080575d7999c25a5bfb").at, mask);
	assert_hex_equal(mask, "aefefe7d03");
}

static void close_opens_with_the_server_keys_of_a1(void **state)
{
	enum { NUMBER_AT = 1 + 4 + 1 + 1 + 8 + 1 }; /* without the length */
	const ngtcp2_pkt_hd initial = client_initial();
	const ngtcp2_callbacks callbacks = crypto_callbacks();
	const struct span iv = HEX("0ac1493ca1905853b0bba03e");
	uint8_t packet[128], plain[128], mask[NGTCP2_HP_SAMPLELEN];
	struct aead *aead;

	(void)state;
	size_t len =
		quic_crypto_write_close(packet, sizeof(packet), &initial, NGTCP2_INVALID_TOKEN);
	size_t number_at = NUMBER_AT + (1u << (packet[NUMBER_AT] >> 6)), header_len = number_at + 1;

	mask_compute(TLS13_AES_128_GCM_SHA256, HEX(A1_SERVER_SECRET), packet + number_at + 4, mask);
	packet[0] ^= mask[0] & 0x0f;
	packet[number_at] ^= mask[1];
	assert_hex_equal(packet, "c00000000100088394c8f03e51570800");
	assert_int_equal(
		aead_new_with(AEAD_AES_128_GCM, HEX("cf3a5331653c364c88f0f379b6067e37").at, &aead),
		0);
	const ngtcp2_crypto_aead_ctx key = { aead };

	assert_int_equal(callbacks.decrypt(plain, NULL, &key, packet + header_len, len - header_len,
					   iv.at, iv.len, packet, header_len),
			 0);
	assert_hex_equal(plain, "1c0b0000");
	packet[1] ^= 1;
	assert_int_equal(callbacks.decrypt(plain, NULL, &key, packet + header_len, len - header_len,
					   iv.at, iv.len, packet, header_len),
			 NGTCP2_ERR_DECRYPT);
	aead_free(aead);
	assert_int_equal(quic_crypto_write_close(packet, len - 1, &initial, NGTCP2_INVALID_TOKEN),
			 0);
}

/* The RFC sets the unused bits of the first byte and ngtcp2 may not, so the tag is computed here.
 */
static void retry_has_the_integrity_tag_of_a4(void **state)
{
	const ngtcp2_pkt_hd initial = client_initial();
	const ngtcp2_cid id = id_of(HEX("f067a5502a4262b5"));
	const struct span nonce = HEX("461599d35d632bf2239825bb");
	uint8_t pseudo[128] = "\x08\x83\x94\xc8\xf0\x3e\x51\x57\x08", *packet = pseudo + 9;
	uint8_t tag[CRYPTO_TAG_BYTES];
	struct aead *aead;

	(void)state;
	assert_int_equal(quic_crypto_write_retry(packet, 100, &initial, &id, SPAN_LIT("token")),
			 36);
	assert_int_equal(packet[0] & 0xf0, 0xf0);
	assert_hex_equal(packet + 1, "000000010008f067a5502a4262b5746f6b656e");
	assert_int_equal(
		aead_new_with(AEAD_AES_128_GCM, HEX("be0c690b9f66575a1d766b54e368c84e").at, &aead),
		0);
	assert_int_equal(aead_seal(aead, nonce.at, span_of(pseudo, 29), SPAN_LIT(""), tag), 0);
	assert_memory_equal(packet + 20, tag, sizeof(tag));
	packet[0] = 0xff;
	assert_int_equal(aead_seal(aead, nonce.at, span_of(pseudo, 29), SPAN_LIT(""), tag), 0);
	assert_hex_equal(tag, "04a265ba2eff4d829058fb3f0f2496ba");
	aead_free(aead);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(header_masks_match_a2_and_a5),
		cmocka_unit_test(close_opens_with_the_server_keys_of_a1),
		cmocka_unit_test(retry_has_the_integrity_tag_of_a4),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
