/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_load: sends UDP queries for the zone of tests/bench/driver/zone.py, and validates every
 * response. It stops after the given time or on SIGINT, waits for the queries in flight, and prints
 * its counts as JSON. Every run sends the same sequence of queries.
 */
#include <err.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/cursor.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "tests/bench/tools/loopback.h"

static const char usage[] =
	"usage: dns_load [OPTION]... PORT MILLISECONDS static|nxdomain|mixed|geo\n"
	"  -n COUNT  the number of names in the zone\n"
	"  -r RATE   send this many queries per second, one at a time\n"
	"  -s        the zone is signed: request and expect signatures\n"
	"  -a        accept any response, for dns_floor";

enum {
	N_SOCKETS = 16,
	BATCH = 32,
	WINDOW = 200, /* queries in flight; more would overflow a default receive buffer */
	PACED_WINDOW = 4096,
	PACKET_BYTES = 1232,
	POLL_MS = 5,
	TIMEOUT_MS = 200,
	FIRST_RESPONSE_TIMEOUT_MS = 10000,
};

enum { TYPE_A = 1, TYPE_SOA = 6, TYPE_AAAA = 28, TYPE_OPT = 41, TYPE_RRSIG = 46 };
enum { FLAG_QR = 0x8000, FLAG_AA = 0x400, FLAG_TC = 0x200, RCODE_MASK = 0xf, NXDOMAIN = 3 };
enum { CLASS_IN = 1, NAME_POINTER = 0xc0, EDNS_DO = 0x8000, OPTION_ECS = 8, ECS_BYTES = 7 };

#define STATIC_NETWORK UINT32_C(0x0a000000) /* 10.0.0.0 */
#define WEST_ADDRESS   UINT32_C(0xc0000201) /* 192.0.2.1 */
#define EAST_ADDRESS   UINT32_C(0xc6336401) /* 198.51.100.1 */

enum pattern { PATTERN_STATIC, PATTERN_NXDOMAIN, PATTERN_MIXED, PATTERN_GEO };

struct query {
	char label[20]; /* the name's first label */
	uint16_t type;
	bool dnssec_ok;
	uint32_t subnet; /* the three octets of a client's /24, or 0 */
};

/* A query in flight, and the response that it must get. */
struct pending {
	mono_t sent_at;
	uint32_t address; /* 0 for a negative response */
	uint8_t rcode;
	bool is_in_flight;
};

struct generator {
	enum pattern pattern;
	uint64_t n_names, rate_per_s;
	bool is_signed, accepts_any;

	struct rng rng;
	struct pollfd sockets[N_SOCKETS];
	struct buf packets[BATCH];
	struct pending pending[UINT16_MAX + 1]; /* by ID */
	uint16_t next_id;
	uint64_t n_batches, n_sent, n_valid, n_invalid, n_lost;
	int64_t max_latency_us;
};

static volatile sig_atomic_t is_interrupted;

static struct query query_draw(struct generator *gen, struct pending *ret_expected)
{
	struct query query = { .label = "www",
			       .type = TYPE_A,
			       .dnssec_ok = gen->is_signed || gen->pattern == PATTERN_NXDOMAIN };
	enum pattern pattern = gen->pattern;

	if (pattern == PATTERN_MIXED) { /* 70% A, 15% NODATA, 15% NXDOMAIN */
		uint64_t percent = rng_below(&gen->rng, 100);

		pattern = percent < 85 ? PATTERN_STATIC : PATTERN_NXDOMAIN;
		query.type = percent < 15 ? TYPE_AAAA : TYPE_A;
		query.dnssec_ok = gen->is_signed || rng_below(&gen->rng, 2);
	}
	if (pattern == PATTERN_STATIC) {
		uint32_t index = (uint32_t)rng_below(&gen->rng, gen->n_names);

		snprintf(query.label, sizeof(query.label), "n%" PRIu32, index);
		ret_expected->address = query.type == TYPE_A ? STATIC_NETWORK + index : 0;
	} else if (pattern == PATTERN_NXDOMAIN) {
		snprintf(query.label, sizeof(query.label), "x%" PRIx64, rng_u64(&gen->rng));
		ret_expected->rcode = NXDOMAIN;
	} else {
		uint32_t first_octet = 1 + (uint32_t)rng_below(&gen->rng, 220);

		query.subnet = first_octet << 16 | (uint16_t)rng_u64(&gen->rng);
		ret_expected->address = first_octet < 128 ? WEST_ADDRESS : EAST_ADDRESS;
	}
	return query;
}

static void query_write_edns(const struct query *query, struct buf *out)
{
	buf_add_byte(out, 0); /* the root name */
	buf_add_u16(out, TYPE_OPT);
	buf_add_u16(out, PACKET_BYTES);
	buf_add_u16(out, 0); /* extended RCODE and version */
	buf_add_u16(out, query->dnssec_ok ? EDNS_DO : 0);
	buf_add_u16(out, query->subnet ? 4 + ECS_BYTES : 0);
	if (!query->subnet)
		return;
	buf_add_u16(out, OPTION_ECS);
	buf_add_u16(out, ECS_BYTES);
	buf_add_u16(out, 1);   /* IPv4 */
	buf_add_byte(out, 24); /* source prefix length */
	buf_add_byte(out, 0);  /* scope prefix length */
	buf_add_byte(out, (uint8_t)(query->subnet >> 16));
	buf_add_u16(out, query->subnet & UINT16_MAX);
}

static void query_write(const struct query *query, uint16_t id, struct buf *out)
{
	bool has_edns = query->dnssec_ok || query->subnet;

	buf_reset(out);
	buf_add_u16(out, id);
	buf_add(out, SPAN_LIT("\0\0\0\1\0\0\0\0")); /* no flags, one question, no records */
	buf_add_u16(out, has_edns);
	buf_add_byte(out, (uint8_t)strlen(query->label));
	buf_add_str(out, query->label);
	if (query->subnet)
		buf_add(out, SPAN_LIT("\3geo"));
	buf_add(out, SPAN_LIT("\7example\4test\0"));
	buf_add_u16(out, query->type);
	buf_add_u16(out, CLASS_IN);
	if (has_edns)
		query_write_edns(query, out);
	if (out->failed)
		errx(EXIT_FAILURE, "out of memory");
}

static void response_skip_name(struct cursor *in)
{
	uint8_t len;

	while ((len = cursor_u8(in)) != 0 && len < NAME_POINTER)
		cursor_skip(in, len);
	if (len >= NAME_POINTER)
		cursor_skip(in, 1);
}

/* `in` is positioned after the ID. */
static bool response_is_valid(struct cursor *in, const struct pending *expected, bool is_signed)
{
	unsigned flags = cursor_u16(in) & (FLAG_QR | FLAG_AA | FLAG_TC | RCODE_MASK);
	unsigned n_questions = cursor_u16(in);
	unsigned n_records = cursor_u16(in);
	bool has_soa = false, has_signature = false;
	uint32_t address = 0;

	if (flags != (unsigned)(FLAG_QR | FLAG_AA | expected->rcode) || n_questions != 1)
		return false;
	n_records += cursor_u16(in); /* the authority section */
	cursor_skip(in, 2);          /* the additional section is not read */
	response_skip_name(in);
	cursor_skip(in, 4); /* type and class */
	for (unsigned i = 0; i < n_records; i++) {
		response_skip_name(in);
		uint16_t type = cursor_u16(in);
		cursor_skip(in, 6); /* class and TTL */
		struct cursor data = cursor_over(cursor_bytes(in, cursor_u16(in)));

		if (type == TYPE_A)
			address = cursor_u32(&data);
		has_soa |= type == TYPE_SOA;
		has_signature |= type == TYPE_RRSIG;
	}
	return !in->failed && address == expected->address && (address || has_soa) &&
	       has_signature == is_signed;
}

static uint64_t generator_in_flight(const struct generator *gen)
{
	return gen->n_sent - gen->n_valid - gen->n_invalid - gen->n_lost;
}

static void generator_send(struct generator *gen, unsigned n_queries, mono_t now)
{
	struct mmsghdr messages[BATCH];
	struct iovec vectors[BATCH];

	for (unsigned i = 0; i < n_queries; i++) {
		while (gen->pending[gen->next_id].is_in_flight)
			gen->next_id++;
		uint16_t id = gen->next_id++;

		gen->pending[id] = (struct pending){ .sent_at = now, .is_in_flight = true };
		struct query query = query_draw(gen, &gen->pending[id]);
		query_write(&query, id, &gen->packets[i]);
		vectors[i] = (struct iovec){ gen->packets[i].at, gen->packets[i].len };
		messages[i].msg_hdr = (struct msghdr){ .msg_iov = &vectors[i], .msg_iovlen = 1 };
	}
	int fd = gen->sockets[gen->n_batches++ % N_SOCKETS].fd;
	if (sendmmsg(fd, messages, n_queries, 0) != (int)n_queries)
		errx(EXIT_FAILURE, "cannot send queries; check that the server is running");
	gen->n_sent += n_queries;
}

static void generator_receive(struct generator *gen, int fd)
{
	static uint8_t packets[BATCH][PACKET_BYTES];
	struct mmsghdr messages[BATCH];
	struct iovec vectors[BATCH];

	for (int i = 0; i < BATCH; i++) {
		vectors[i] = (struct iovec){ packets[i], PACKET_BYTES };
		messages[i].msg_hdr = (struct msghdr){ .msg_iov = &vectors[i], .msg_iovlen = 1 };
	}
	int n_responses = recvmmsg(fd, messages, BATCH, MSG_DONTWAIT, NULL);
	mono_t now = mono_read();

	for (int i = 0; i < n_responses; i++) {
		struct cursor in = cursor_over(span_of(packets[i], messages[i].msg_len));
		struct pending *pending = &gen->pending[cursor_u16(&in)];

		if (!pending->is_in_flight)
			continue; /* already counted as lost */
		pending->is_in_flight = false;
		gen->max_latency_us = MAX(gen->max_latency_us, mono_diff_us(now, pending->sent_at));
		if (gen->accepts_any || response_is_valid(&in, pending, gen->is_signed))
			gen->n_valid++;
		else
			gen->n_invalid++;
	}
}

/* Returns whether a socket was readable. */
static bool generator_poll(struct generator *gen, int timeout_ms)
{
	if (poll(gen->sockets, N_SOCKETS, timeout_ms) <= 0)
		return false;
	for (int i = 0; i < N_SOCKETS; i++)
		if (gen->sockets[i].revents)
			generator_receive(gen, gen->sockets[i].fd);
	return true;
}

static int generator_timeout_ms(const struct generator *gen)
{
	return gen->n_valid + gen->n_invalid > 0 ? TIMEOUT_MS : FIRST_RESPONSE_TIMEOUT_MS;
}

static void generator_expire(struct generator *gen, mono_t now)
{
	for (size_t id = 0; id < ARRAY_LEN(gen->pending); id++) {
		struct pending *pending = &gen->pending[id];

		if (pending->is_in_flight &&
		    mono_diff_ms(now, pending->sent_at) > generator_timeout_ms(gen)) {
			pending->is_in_flight = false;
			gen->n_lost++;
		}
	}
}

static void generator_run(struct generator *gen, int64_t duration_ms)
{
	mono_t start = mono_read(), expired_at = start;

	for (mono_t now = start; mono_diff_ms(now, start) < duration_ms && !is_interrupted;
	     now = mono_read()) {
		uint64_t n_due = mono_diff_us(now, start) * gen->rate_per_s / 1000000;

		if (!gen->rate_per_s) {
			while (generator_in_flight(gen) + BATCH <= WINDOW)
				generator_send(gen, BATCH, now);
		} else if (gen->n_sent <= n_due && generator_in_flight(gen) < PACED_WINDOW) {
			generator_send(gen, 1, now);
		}
		generator_poll(gen, gen->rate_per_s ? 0 : POLL_MS);
		if (mono_diff_ms(now, expired_at) > TIMEOUT_MS / 2) {
			generator_expire(gen, now);
			expired_at = now;
		}
	}
	while (generator_in_flight(gen) > 0)
		if (!generator_poll(gen, generator_timeout_ms(gen)))
			gen->n_lost += generator_in_flight(gen);
}

static void generator_interrupt(int signal_number)
{
	(void)signal_number;
	is_interrupted = 1;
}

static uint64_t argument_number(const char *text)
{
	uint64_t number;

	if (!span_to_u64(span_str(text), INT32_MAX, &number) || number == 0)
		errx(EXIT_FAILURE, "'%s' is not a positive integer", text);
	return number;
}

static enum pattern argument_pattern(const char *text)
{
	static const char *const names[] = {
		[PATTERN_STATIC] = "static",
		[PATTERN_NXDOMAIN] = "nxdomain",
		[PATTERN_MIXED] = "mixed",
		[PATTERN_GEO] = "geo",
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (strcmp(text, names[i]) == 0)
			return (enum pattern)i;
	errx(EXIT_FAILURE, "%s", usage);
}

int main(int argc, char **argv)
{
	static struct generator gen;

	gen.n_names = 1;
	for (int option; (option = getopt(argc, argv, "n:r:sa")) != -1;) {
		if (option == 'n')
			gen.n_names = argument_number(optarg);
		else if (option == 'r')
			gen.rate_per_s = argument_number(optarg);
		else if (option == 's')
			gen.is_signed = true;
		else if (option == 'a')
			gen.accepts_any = true;
		else
			errx(EXIT_FAILURE, "%s", usage);
	}
	if (argc - optind != 3)
		errx(EXIT_FAILURE, "%s", usage);
	gen.pattern = argument_pattern(argv[optind + 2]);
	rng_seed(&gen.rng, 1);
	for (int i = 0; i < N_SOCKETS; i++) {
		gen.sockets[i].fd = loopback_connect(argv[optind], SOCK_DGRAM);
		gen.sockets[i].events = POLLIN;
	}
	for (int i = 0; i < BATCH; i++)
		buf_init(&gen.packets[i], PACKET_BYTES);
	signal(SIGINT, generator_interrupt);

	generator_run(&gen, (int64_t)argument_number(argv[optind + 1]));
	printf("{\"valid\": %" PRIu64 ", \"invalid\": %" PRIu64 ", \"lost\": %" PRIu64
	       ", \"max_latency_us\": %" PRId64 "}\n",
	       gen.n_valid, gen.n_invalid, gen.n_lost, gen.max_latency_us);
	return 0;
}
