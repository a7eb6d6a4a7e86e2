/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_out: one socket per address family; a response is matched by its ID and source. When many
 * zones change at once, only a few messages are sent per tick, so that no socket overflows.
 */
#include "gtm/xfr/notify_out.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/listen/sock.h"
#include "core/log/log.h"
#include "gtm/answer/query_parse.h"
#include "gtm/zone/wire.h"

enum {
	FIRST_WAIT_MS = 1000,
	MAX_TRIES = 6, /* a minute in all */
	TICK_MS = 20,
	POSTPONE_MS = 100,
	REPEAT_MS = 2000,
	PER_TICK = 50,
	FLAGS = 0x2400, /* opcode 4, AA */
	MAX_MESSAGE = 1232,
};

struct notice {
	struct span zone;
	const struct xfr_peer *peer;
	struct addr source; /* of the last try; none: the kernel's choice */
	uint16_t id;
	uint8_t n_tries;
	mono_t at;            /* of the next try */
	mono_t repeats_until; /* an earlier acknowledgement does not end the tries */
};

struct notifier {
	uint32_t kind;
	struct loop *loop;
	struct gtm_config *config; /* a reference: notices borrow from it */
	struct notice *notices;    /* space for one per secondary of each zone */
	size_t n;
	struct rng rng;
	struct loop_timer timer;
	struct notify_socket {
		int fd; /* -1: none yet */
		struct loop_io io;
		struct notifier *notifier;
	} v4, v6;
};

#define NOTIFIER_KIND OBJ_KIND('n', 't', 'f', 'y')

static void drop_notify(struct notifier *notifier, size_t i)
{
	notifier->notices[i] = notifier->notices[--notifier->n];
}

static void log_notify_refused(const struct notice *notice, unsigned rcode)
{
	char zone[ZONE_MAX_NAME * 4], address[ADDR_TEXT_MAX], source[IP_TEXT_MAX];

	LOG_WARN("notify.refused",
		 kv_str("zone", zone_name_to_text(notice->zone, zone, sizeof(zone))),
		 kv_str("secondary", addr_text(&notice->peer->address, address)),
		 kv_str("source",
			notice->source.len ? addr_ip_text(&notice->source, source) : "unknown"),
		 kv_uint("rcode", rcode), kv_str("answer", dns_rcode_text(rcode)),
		 kv_str("msg",
			"the secondary rejected NOTIFY and keeps its data until the SOA refresh "
			"time; check that it has the zone and accepts this source address and "
			"key, or set dns.notify_source"));
}

static void on_notify_response(struct notifier *notifier, const struct addr *from,
			       const uint8_t *header)
{
	uint16_t id = wire_get_u16(header);
	unsigned rcode = header[3] & 15;

	for (size_t i = 0; i < notifier->n; i++) {
		const struct notice *notice = &notifier->notices[i];
		if (notice->id == id && notice->n_tries && addr_eq(&notice->peer->address, from)) {
			if (rcode)
				log_notify_refused(notice, rcode);
			if (rcode || !mono_before(loop_now(notifier->loop), notice->repeats_until))
				drop_notify(notifier, i);
			return;
		}
	}
}

static void on_notify_readable(void *arg)
{
	const struct notify_socket *sock = arg;
	enum { RESPONSE = 0x80 };
	union {
		struct sockaddr any;
		struct sockaddr_storage storage;
	} sa;
	uint8_t message[MAX_MESSAGE];
	socklen_t len = sizeof(sa);
	ssize_t n;

	while ((n = recvfrom(sock->fd, message, sizeof(message), 0, &sa.any, &len)) >= 0) {
		const struct addr from = addr_from_sockaddr(&sa.any, len);
		if (n >= WIRE_QUESTION_AT && message[2] & RESPONSE)
			on_notify_response(sock->notifier, &from, message);
		len = sizeof(sa);
	}
}

/* ---- sending ---- */

/* Returns -1, and logs it, if no socket can be opened. */
static int notify_socket_for(struct notifier *notifier, const struct addr *to)
{
	int family = to->any.sa_family;
	struct notify_socket *sock = family == AF_INET ? &notifier->v4 : &notifier->v6;

	if (sock->fd >= 0)
		return sock->fd;
	sock->fd = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (sock->fd < 0) {
		LOG_ERROR("notify.socket", kv_err(-errno));
		return -1;
	}
	sock->notifier = notifier;
	loop_io_init(&sock->io, notifier->loop, sock->fd, on_notify_readable, NULL, sock);
	(void)loop_io_want(&sock->io, true, false);
	return sock->fd;
}

static size_t build_notify(const struct notifier *notifier, const struct notice *notice,
			   uint8_t *out)
{
	size_t len = wire_put_query(out, notice->id, FLAGS, notice->zone, DNS_TYPE_SOA);
	struct tsig_session session;

	return notice->peer->key ? tsig_sign_query(&session, notice->peer->key, out, len,
						   loop_wall_s(notifier->loop))
				 : len;
}

/* The source address that the routing table selects. None if there is no route. */
static struct addr routed_source(const struct addr *to)
{
	CLEANUP(fd_drop) int fd = socket(to->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct addr source = { 0 };

	if (fd >= 0 && connect(fd, &to->any, to->len) == 0)
		(void)sock_bound_read(fd, &source);
	return source;
}

/* Of the addresses that can reach `to`: `routed` if it is one of them, else the first, or NULL. */
static const struct addr *pick_source(const struct addr *list, size_t n, const struct addr *to,
				      const struct addr *routed)
{
	const struct addr *first = NULL;

	for (const struct addr *addr = list; n > 0; n--, addr++) {
		if (addr->any.sa_family != to->any.sa_family ||
		    (addr_is_loopback(addr) && !addr_is_loopback(to)))
			continue;
		if (addr_is_any(addr) || addr_ip_eq(addr, routed))
			return routed;
		first = first ? first : addr;
	}
	return first;
}

/* A secondary accepts NOTIFY from the address that it transfers the zone from (RFC 1996 3.10). */
static struct addr choose_source(const struct gtm_dns_conf *dns, const struct addr *to)
{
	const struct addr routed = routed_source(to);
	const struct addr *source =
		pick_source(dns->notify_source, dns->n_notify_source, to, &routed);

	if (!source)
		source = pick_source(dns->listen, dns->n_listen, to, &routed);
	return source ? *source : routed;
}

static int send_from(int fd, struct iovec message, const struct addr *source, struct addr to)
{
	union {
		struct cmsghdr head;
		uint8_t storage[CMSG_SPACE(sizeof(struct in6_pktinfo))];
	} control = { .storage = { 0 } };
	const struct in_pktinfo v4 = { .ipi_spec_dst = source->v4.sin_addr };
	const struct in6_pktinfo v6 = { .ipi6_addr = source->v6.sin6_addr };
	bool is_v4 = to.any.sa_family == AF_INET;
	size_t len = is_v4 ? sizeof(v4) : sizeof(v6);
	const struct msghdr header = { .msg_name = &to.any,
				       .msg_namelen = to.len,
				       .msg_iov = &message,
				       .msg_iovlen = 1,
				       .msg_control = &control,
				       .msg_controllen = source->len ? CMSG_SPACE(len) : 0 };

	control.head.cmsg_len = CMSG_LEN(len);
	control.head.cmsg_level = is_v4 ? IPPROTO_IP : IPPROTO_IPV6;
	control.head.cmsg_type = is_v4 ? IP_PKTINFO : IPV6_PKTINFO;
	memcpy(control.storage + CMSG_LEN(0), is_v4 ? (const void *)&v4 : (const void *)&v6, len);
	return sendmsg(fd, &header, MSG_DONTWAIT) < 0 ? -errno : 0;
}

static void log_notify_unsent(const struct notice *notice, int r)
{
	char address[ADDR_TEXT_MAX], source[IP_TEXT_MAX];

	LOG_WARN("notify.unsent", kv_str("secondary", addr_text(&notice->peer->address, address)),
		 kv_str("source",
			notice->source.len ? addr_ip_text(&notice->source, source) : "unknown"),
		 kv_err(r),
		 kv_str("msg", "cannot send NOTIFY; check the route to the secondary, and that "
			       "dns.notify_source is an address of this host"));
}

/* A failed send is repeated at the next try. */
static void send_notify(struct notifier *notifier, struct notice *notice)
{
	const struct addr *to = &notice->peer->address;
	uint8_t message[MAX_MESSAGE];
	int fd = notify_socket_for(notifier, to);
	const struct iovec bytes = { message, build_notify(notifier, notice, message) };

	notice->source = choose_source(&notifier->config->gtm->dns, to);
	int r = fd < 0 ? 0 : send_from(fd, bytes, &notice->source, *to);
	if (r < 0 && r != -EAGAIN && notice->n_tries == 0)
		log_notify_unsent(notice, r);
	notice->at = mono_add_ms(loop_now(notifier->loop), FIRST_WAIT_MS << notice->n_tries);
	notice->n_tries++;
}

static void abandon_notify(struct notifier *notifier, size_t i)
{
	const struct notice *notice = &notifier->notices[i];
	char zone[ZONE_MAX_NAME * 4], address[ADDR_TEXT_MAX];

	LOG_WARN("notify.unheard",
		 kv_str("zone", zone_name_to_text(notice->zone, zone, sizeof(zone))),
		 kv_str("secondary", addr_text(&notice->peer->address, address)),
		 kv_str("then", "the secondary updates after the SOA refresh time"));
	drop_notify(notifier, i);
}

/* Transfers are refused while a zone awaits addresses. BIND ignores a NOTIFY that closely follows
 * such a refusal, so the next one is repeated. */
static void postpone_if_refused(const struct notifier *notifier, struct notice *notice, mono_t now)
{
	const struct zone_set *zones = notifier->config->zones; /* NULL: it has been replaced */

	if (!zones || !zone_awaits_addresses(zone_set_exact(zones, notice->zone)))
		return;
	notice->at = mono_add_ms(now, POSTPONE_MS);
	notice->repeats_until = mono_add_ms(now, REPEAT_MS);
}

static void on_notify_timer(void *arg)
{
	struct notifier *notifier = OBJ_CAST(struct notifier, arg, NOTIFIER_KIND);
	mono_t now = loop_now(notifier->loop), next = MONO_NEVER;
	unsigned n_sent = 0;

	for (size_t i = 0; i < notifier->n;) {
		struct notice *notice = &notifier->notices[i];
		if (!mono_before(now, notice->at))
			postpone_if_refused(notifier, notice, now);
		bool is_due = !mono_before(now, notice->at);
		if (is_due && notice->n_tries == MAX_TRIES) {
			abandon_notify(notifier, i);
			continue;
		}
		if (is_due && n_sent < PER_TICK) {
			send_notify(notifier, notice);
			n_sent++;
		}
		next = mono_min(next, notice->at);
		i++;
	}
	if (notifier->n)
		loop_timer_set(&notifier->timer, mono_max(next, mono_add_ms(now, TICK_MS)));
}

/* ---- zone changes ---- */

static bool has_new_serial(const struct gtm_config *config, const struct gtm_config *old_config,
			   struct span name)
{
	const struct zone *zone = zone_set_find(config->zones, name);
	const struct zone *old = old_config ? zone_set_exact(old_config->zones, name) : NULL;

	if (zone_is_absent(zone))
		return false;
	return !old || zone_serial(old) != zone_serial(zone);
}

/* True if a secondary has not yet acknowledged the last change. */
static bool is_unacknowledged(const struct notifier *notifier, struct span zone)
{
	for (size_t i = 0; i < notifier->n; i++) {
		if (span_eq(notifier->notices[i].zone, zone))
			return true;
	}
	return false;
}

static size_t count_secondaries(const struct xfr_rules *rules)
{
	size_t n = 0;

	for (size_t i = 0; i < rules->n; i++)
		n += rules->rules[i].n_peers;
	return n;
}

/* Appends a notice for each secondary after the first `n`, and returns the new count. */
static size_t queue_notifies(struct notifier *notifier, const struct xfr_rule *rule,
			     struct notice *notices, size_t n)
{
	for (size_t i = 0; i < rule->n_peers; i++)
		notices[n++] = (struct notice){
			.zone = rule->zone,
			.peer = &rule->peers[i],
			.id = (uint16_t)rng_below(&notifier->rng, UINT16_MAX + 1),
			.at = loop_now(notifier->loop),
		};
	return n;
}

void notifier_update(struct notifier *notifier, struct gtm_config *config,
		     const struct gtm_config *old_config)
{
	const struct xfr_rules *rules = &config->transfers.out;
	struct notice *notices = calloc(count_secondaries(rules) + 1, sizeof(*notices));
	size_t n = 0;

	if (!notices) {
		LOG_ERROR("notify.memory", kv_str("then", "secondaries are not notified"));
		return;
	}
	for (size_t i = 0; i < rules->n; i++) {
		const struct xfr_rule *rule = &rules->rules[i];
		if (has_new_serial(config, old_config, rule->zone) ||
		    is_unacknowledged(notifier, rule->zone))
			n = queue_notifies(notifier, rule, notices, n);
	}
	free(notifier->notices);
	notifier->notices = notices;
	notifier->n = n;
	gtm_config_ref(config);
	gtm_config_unref(notifier->config);
	notifier->config = config;
	if (notifier->n)
		loop_timer_set(&notifier->timer, loop_now(notifier->loop));
}

void notifier_repeat(struct notifier *notifier)
{
	for (size_t i = 0; i < notifier->n; i++)
		notifier->notices[i].repeats_until =
			mono_add_ms(loop_now(notifier->loop), REPEAT_MS);
}

void notifier_zone_changed(struct notifier *notifier, struct span zone)
{
	const struct xfr_rule *rule =
		notifier->config ? xfr_rule_find(&notifier->config->transfers.out, zone) : NULL;

	if (!rule)
		return;
	mono_t repeats_until = loop_now(notifier->loop);
	for (size_t i = notifier->n; i > 0; i--) {
		if (!span_eq(notifier->notices[i - 1].zone, zone))
			continue;
		repeats_until = mono_max(repeats_until, notifier->notices[i - 1].repeats_until);
		drop_notify(notifier, i - 1);
	}
	size_t first = notifier->n;
	notifier->n = queue_notifies(notifier, rule, notifier->notices, first);
	for (size_t i = first; i < notifier->n; i++)
		notifier->notices[i].repeats_until = repeats_until;
	loop_timer_set(&notifier->timer, loop_now(notifier->loop));
}

int notifier_new(struct loop *loop, struct notifier **ret_notifier)
{
	struct notifier *notifier = OBJ_NEW(struct notifier, NOTIFIER_KIND);

	if (!notifier)
		return err_new(-ENOMEM);
	notifier->loop = loop;
	notifier->v4.fd = notifier->v6.fd = -1;
	rng_seed_os(&notifier->rng);
	loop_timer_init(&notifier->timer, loop, on_notify_timer, notifier);
	*ret_notifier = notifier;
	return 0;
}

static void close_notify_socket(struct notify_socket *sock)
{
	if (sock->fd < 0)
		return;
	loop_io_stop(&sock->io);
	close(sock->fd);
}

void notifier_free(struct notifier *notifier)
{
	if (!notifier)
		return;
	loop_timer_stop(&notifier->timer);
	close_notify_socket(&notifier->v4);
	close_notify_socket(&notifier->v6);
	free(notifier->notices);
	gtm_config_unref(notifier->config);
	OBJ_FREE(notifier);
}
