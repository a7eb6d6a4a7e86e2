/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_filter: the program is written as eBPF instructions, so that the build needs no BPF compiler.
 */
#include "gtm/transport/xdp_filter.h"

#include <bpf/bpf.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/answer/query_parse.h"
#include "gtm/transport/xdp_frame.h"

/* Registers. A helper takes its arguments in 1 to 3, and preserves those from 6 up. */
enum { RESULT, ARG1, ARG2, ARG3, VALUE, CONTEXT = 6, PACKET, PACKET_END, STACK = 10 };
enum { AT_IPV6 = 1, AT_UDP, AT_PASS, N_LABELS };
enum { LABEL_CODE = 0xff /* not an opcode */, DNS_OPCODE_MASK = 0x78 };

/* clang-format off */
#define INSN(code_, dst, src, off_, imm_) \
	{ .code = (code_), .dst_reg = (dst), .src_reg = (src), .off = (off_), .imm = (int32_t)(imm_) }
#define LABEL(label)                  INSN(LABEL_CODE, 0, 0, label, 0)
#define MOVE(dst, src)                INSN(BPF_ALU64 | BPF_MOV | BPF_X, dst, src, 0, 0)
#define SET(dst, value)               INSN(BPF_ALU64 | BPF_MOV, dst, 0, 0, value)
#define SET_MAP(dst, fd)              INSN(BPF_LD | BPF_DW, dst, BPF_PSEUDO_MAP_FD, 0, fd), { 0 }
#define ADD(dst, value)               INSN(BPF_ALU64 | BPF_ADD, dst, 0, 0, value)
#define LOAD(size, dst, src, at)      INSN(BPF_LDX | BPF_MEM | (size), dst, src, at, 0)
#define LOAD_CONTEXT(dst, field)      LOAD(BPF_W, dst, CONTEXT, offsetof(struct xdp_md, field))
#define JUMP(test, reg, value, label) INSN(BPF_JMP | (test), reg, 0, label, value)
#define CALL(helper)                  INSN(BPF_JMP | BPF_CALL, 0, 0, 0, helper)
#define EXIT                          INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0)

#define PASS_IF(size, at, test, value) LOAD(size, VALUE, PACKET, at), JUMP(test, VALUE, value, AT_PASS)
#define PASS_IF_END(test, len) \
	MOVE(VALUE, PACKET), ADD(VALUE, len), INSN(BPF_JMP | (test) | BPF_X, PACKET_END, VALUE, AT_PASS, 0)

/* The lookup key is a struct xdp_destination at the top of the stack. */
#define KEY(field) ((int)offsetof(struct xdp_destination, field) - (int)sizeof(struct xdp_destination))
#define KEY_SET(size, to, value) INSN(BPF_ST | BPF_MEM | (size), STACK, 0, to, value)
#define KEY_COPY(size, to, at)   LOAD(size, VALUE, PACKET, at), INSN(BPF_STX | BPF_MEM | (size), STACK, VALUE, to, 0)
/* clang-format on */

/* Removes the labels, and turns the jumps to them into distances. Returns the new length. */
static size_t resolve_jump_labels(struct bpf_insn *code, size_t n)
{
	size_t label_at[N_LABELS] = { 0 }, len = 0;

	for (size_t i = 0; i < n; i++) {
		if (code[i].code == LABEL_CODE)
			label_at[code[i].off] = len;
		else
			code[len++] = code[i];
	}
	for (size_t i = 0; i < len; i++)
		if (BPF_CLASS(code[i].code) == BPF_JMP && code[i].off)
			code[i].off = (int16_t)(label_at[code[i].off] - i - 1);
	return len;
}

/* Returns the program's descriptor, or -errno. */
static int load_xdp_program(const struct xdp_filter *filter)
{
	/* clang-format off */
	struct bpf_insn code[] = {
		MOVE(CONTEXT, ARG1),
		LOAD_CONTEXT(PACKET, data),
		LOAD_CONTEXT(PACKET_END, data_end),
		PASS_IF_END(BPF_JGT, ETH_FRAME_LEN), /* a jumbo frame may not fit an AF_XDP buffer */
		PASS_IF_END(BPF_JLT, FRAME_V4_UDP_AT + FRAME_UDP_BYTES + DNS_HEAD),
		KEY_COPY(BPF_W, KEY(mac), 0),
		KEY_COPY(BPF_H, KEY(mac) + 4, 4),
		LOAD(BPF_H, VALUE, PACKET, FRAME_ETHERTYPE_AT),
		JUMP(BPF_JEQ, VALUE, htons(ETHERTYPE_IPV6), AT_IPV6),
		JUMP(BPF_JNE, VALUE, htons(ETHERTYPE_IP), AT_PASS),
		PASS_IF(BPF_B, FRAME_IP_AT, BPF_JNE, FRAME_V4_NO_OPTIONS),
		PASS_IF(BPF_H, FRAME_V4_FRAGMENT_AT, BPF_JSET, htons(FRAME_V4_FRAGMENT_MASK)),
		PASS_IF(BPF_B, FRAME_V4_PROTOCOL_AT, BPF_JNE, IPPROTO_UDP),
		KEY_SET(BPF_DW, KEY(ip), 0),
		KEY_SET(BPF_W, KEY(ip) + 8, htonl(0xffff)),
		KEY_COPY(BPF_W, KEY(ip) + 12, FRAME_V4_DESTINATION_AT),
		ADD(PACKET, FRAME_V4_UDP_AT),
		JUMP(BPF_JA, 0, 0, AT_UDP),
	LABEL(AT_IPV6),
		PASS_IF_END(BPF_JLT, FRAME_V6_UDP_AT + FRAME_UDP_BYTES + DNS_HEAD),
		PASS_IF(BPF_B, FRAME_V6_PROTOCOL_AT, BPF_JNE, IPPROTO_UDP),
		KEY_COPY(BPF_DW, KEY(ip), FRAME_V6_DESTINATION_AT),
		KEY_COPY(BPF_DW, KEY(ip) + 8, FRAME_V6_DESTINATION_AT + 8),
		ADD(PACKET, FRAME_V6_UDP_AT),
	LABEL(AT_UDP),
		/* UPDATE and NOTIFY stay behind the host's firewall and reverse path filter. */
		PASS_IF(BPF_B, FRAME_UDP_BYTES + 2, BPF_JSET, DNS_OPCODE_MASK),
		KEY_COPY(BPF_H, KEY(port), sizeof(in_port_t)),
		SET_MAP(ARG1, filter->destinations_fd),
		MOVE(ARG2, STACK),
		ADD(ARG2, KEY(ip)),
		CALL(BPF_FUNC_map_lookup_elem),
		JUMP(BPF_JEQ, RESULT, 0, AT_PASS),
		SET_MAP(ARG1, filter->sockets_fd),
		LOAD_CONTEXT(ARG2, rx_queue_index),
		SET(ARG3, XDP_PASS), /* the action if the queue has no socket */
		CALL(BPF_FUNC_redirect_map),
		EXIT,
	LABEL(AT_PASS),
		SET(RESULT, XDP_PASS),
		EXIT,
	};
	/* clang-format on */
	LIBBPF_OPTS(bpf_prog_load_opts, options, .expected_attach_type = BPF_XDP);

	return bpf_prog_load(BPF_PROG_TYPE_XDP, "meridian_gtm", "Apache-2.0", code,
			     resolve_jump_labels(code, ARRAY_LEN(code)), &options);
}

int xdp_filter_load(struct xdp_filter *filter, unsigned n_queues)
{
	int fd = bpf_map_create(BPF_MAP_TYPE_XSKMAP, "sockets", sizeof(uint32_t), sizeof(int),
				n_queues, NULL);
	if (fd < 0)
		return err_new(fd);
	filter->sockets_fd = fd;
	fd = bpf_map_create(BPF_MAP_TYPE_HASH, "destinations", sizeof(struct xdp_destination),
			    sizeof(bool), XDP_MAX_DESTINATIONS, NULL);
	if (fd < 0)
		return err_new(fd);
	filter->destinations_fd = fd;
	fd = load_xdp_program(filter);
	if (fd < 0)
		return err_new(fd);
	filter->program_fd = fd;
	return 0;
}

static bool has_destination(const struct xdp_destinations *set, const struct xdp_destination *one)
{
	for (size_t i = 0; i < set->n; i++)
		if (memcmp((const uint8_t *)&set->at[i], (const uint8_t *)one, sizeof(*one)) == 0)
			return true;
	return false;
}

int xdp_filter_set(struct xdp_filter *filter, const struct xdp_destinations *wanted)
{
	struct xdp_destinations *current = &filter->destinations;

	for (size_t i = current->n; i-- > 0;) {
		if (has_destination(wanted, &current->at[i]))
			continue;
		int r = bpf_map_delete_elem(filter->destinations_fd, &current->at[i]);
		if (r < 0)
			return err_new(r);
		current->at[i] = current->at[--current->n];
	}
	for (size_t i = 0; i < wanted->n; i++) {
		if (has_destination(current, &wanted->at[i]))
			continue;
		int r = bpf_map_update_elem(filter->destinations_fd, &wanted->at[i],
					    &(bool){ true }, BPF_ANY);
		if (r < 0)
			return err_new(r);
		current->at[current->n++] = wanted->at[i];
	}
	return 0;
}

void xdp_filter_close(struct xdp_filter *filter)
{
	fd_drop(&filter->program_fd);
	fd_drop(&filter->destinations_fd);
	fd_drop(&filter->sockets_fd);
	filter->destinations.n = 0;
}
