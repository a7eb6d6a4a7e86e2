/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_dns_denial: names of any bytes in a zone whose denials are signed when somebody asks. The
 * first byte says how they are, the second for which type; labels follow, each behind its length.
 * Who gets no data gets a proof, and what covers a name stands on both sides of it.
 */
#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_order.h"
#include "tests/unit/gtm/answer/dns_stage.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NOW_S = 1000000000, VALIDITY_S = 80000 };

static const char zone_text[] = "$TTL 60\n@ SOA ns h 1 1 1 1 30\n@ NS ns\nns A 192.0.2.1\n"
				"a\\255x TXT \"x\"\na.b.c TXT \"x\"\n*.w TXT \"x\"\ncut NS ns\n"
				"old DNAME w\nalias CNAME nobody\n";
static struct span apex = SPAN_LIT("\7example\3com\0");

static struct zone_signer signer;
static const struct zone *zone;

static const struct zone_signer *signer_of(const struct zone *asked)
{
	return asked == zone ? &signer : NULL;
}

static struct stage *open_stage(void)
{
	const struct online_conf conf = { signer_of, 1e9 };
	static struct dnskeys keys;
	struct key_folder *folder = key_folder_ready();
	struct stage *stage = stage_new();

	keys = folder->keys;
	folder->keys = (struct dnskeys){ 0 };
	signer = (struct zone_signer){ .keys = &keys,
				       .denial_type = DNS_TYPE_NSEC,
				       .online = SIGN_MINIMAL,
				       .now_s = NOW_S,
				       .validity_s = VALIDITY_S };
	struct zone *made = key_folder_sign(folder, zone_text, &signer);
	key_folder_free(folder);
	zone = made;
	MUST(zone_set_add(stage->zones, made) == 0);
	stage_serve(stage, stage->zones);
	MUST(online_new(&conf, &stage->serving.online) == 0);
	return stage;
}

static int compare(struct span a, struct span b)
{
	uint8_t x[ZONE_KEY_MAX], y[ZONE_KEY_MAX];

	return zone_key_compare(span_of(x, zone_key_write(a, x)), span_of(y, zone_key_write(b, y)));
}

static void check_gap(struct online_denial *online, struct span name)
{
	struct zone_seek seek = zone_seek(zone, name);
	const struct online_query ask = { .zone = zone, .labels = seek.labels, .wall_s = NOW_S };
	const struct zone_node *node;
	bool is_new;

	if (zone_lookup(&seek, &node) != ZONE_NXDOMAIN)
		return;
	node = online_deny(online, &ask, &is_new);
	MUST(node && compare(span_of(node->name, node->name_len), seek.labels) < 0);
	const struct rrset_wire *nsec = zone_node_rrset(node, DNS_TYPE_NSEC);
	struct span next = span_of(nsec->bytes + WIRE_RECORD_HEAD, nsec->len);
	next = span_first(next, wire_name_len(next));
	MUST(span_eq(next, apex) ||
	     compare(seek.labels, span_first(next, next.len - apex.len)) < 0);
}

static void ask_for(struct stage *stage, struct span name, uint16_t type)
{
	static const uint8_t opt[] = { 0, 0, DNS_TYPE_OPT, 4, 208, 0, 0, 0x80, 0, 0, 0 };
	static uint8_t out[ANSWER_MAX];
	uint8_t packet[WIRE_QUESTION_AT + ZONE_MAX_NAME + 4 + sizeof(opt)];
	size_t len = wire_put_query(packet, 1, 0, name, type), n_denials = 0;
	struct reply reply;

	packet[WIRE_QUESTION_AT - 1] = 1;
	memcpy(packet + len, opt, sizeof(opt));
	len = answer_make(&stage->serving, span_of(packet, len + sizeof(opt)), &stage->resolver,
			  ANSWER_TCP, out, ANSWER_MAX);
	MUST(reply_parse(span_of(out, len), &reply) && !reply.tc);
	MUST(reply.rcode == RCODE_NOERROR || reply.rcode == RCODE_NXDOMAIN ||
	     reply.rcode == RCODE_YXDOMAIN || type >= DNS_TYPE_NXNAME);
	for (size_t i = 0; i < reply.n_records; i++)
		n_denials +=
			reply.records[i].section == 2 && reply.records[i].type == DNS_TYPE_NSEC;
	MUST(n_denials || reply.rcode > RCODE_NXDOMAIN || type >= DNS_TYPE_NXNAME ||
	     (reply.n_records && reply.records[0].section == 1));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct stage *stage;
	struct cursor c = cursor_over(span_of(data, size));
	uint8_t name[ZONE_MAX_NAME];
	size_t len = 0;

	if (!stage)
		stage = open_stage();
	signer.online = cursor_u8(&c) % 2 ? SIGN_MINIMAL : SIGN_COMPACT;
	uint16_t type = cursor_u8(&c);
	while (c.rest.len > 1) {
		size_t label = cursor_u8(&c) % 63 + 1u;
		label = MIN(label, c.rest.len);
		if (len + 1 + label + apex.len > ZONE_MAX_NAME)
			break;
		name[len] = (uint8_t)label;
		struct span bytes = cursor_bytes(&c, label);
		for (size_t i = 0; i < label; i++)
			name[len + 1 + i] = wire_lower(bytes.at[i]);
		len += 1 + label;
	}
	memcpy(name + len, apex.at, apex.len);
	ask_for(stage, span_of(name, len + apex.len), type);
	check_gap(stage->serving.online, span_of(name, len + apex.len));
	return 0;
}
