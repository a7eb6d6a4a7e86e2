/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster: the life of the cluster's thread, and the door through which others speak to it: every
 * call here becomes a mail.
 */
#include "cluster/agent/cluster.h"

#include <time.h>

#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/service_codec.h"
#include "cluster/conf/cluster_conf.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

enum {
	LEAVE_MS = 700, /* a few rounds of gossip */
	GOSSIP_RECEIVE_BYTES = 4 * 1024 * 1024,
	GOSSIP_SEND_BYTES = 1024 * 1024,
	MAX_PORT_TRIES = 64,
};

/* --- start ---------------------------------------------------------------------------------- */

static int wrong(const char *what, const char *reason)
{
	LOG_ERROR("cluster.cannot_start", kv_str("what", what), kv_str("reason", reason));
	return err_new(-EINVAL);
}

static int open_identity(struct cluster *cluster, enum member_role role)
{
	char reterr[IDENTITY_ERROR_MAX] = "";
	int r = keyring_load(cluster->conf->keyring, &cluster->keyring, reterr);

	if (r < 0) {
		(void)wrong(cluster->conf->keyring, reterr);
		return err_pass(r);
	}
	r = identity_open(cluster->conf->identity, &cluster->keyring, time(NULL),
			  &cluster->identity, reterr);
	if (r < 0) {
		(void)wrong(cluster->conf->identity, reterr);
		return err_pass(r);
	}
	cluster->self = (struct handshake_self){ &cluster->keyring, cluster->identity,
						 &cluster->evictions };
	memcpy(cluster->authority, cluster->keyring.cluster_public, CRYPTO_KEY_BYTES);
	if (!node_matches_certificate(cluster->node, role, &cluster->identity->certificate, reterr))
		return wrong(cluster->conf->identity, reterr);
	return err_pass(drive_keys_load(cluster));
}

static struct sock_wish socket_wish(enum sock_type type, const struct addr *addr)
{
	return (struct sock_wish){
		.purpose = "gossip",
		.type = type,
		.addr = *addr,
		.receive_bytes = type == SOCK_TYPE_DATAGRAM ? GOSSIP_RECEIVE_BYTES : 0,
		.send_bytes = type == SOCK_TYPE_DATAGRAM ? GOSSIP_SEND_BYTES : 0,
	};
}

/* UDP and TCP have the same port, also when the kernel chooses it: it chooses for UDP, and whether
 * TCP has that one free is luck, so it is asked again. */
static int open_sockets(struct cluster *cluster, struct sock_registry *socks)
{
	bool chosen = addr_port(&cluster->conf->listen) == 0;
	struct sock_wish wish;
	struct addr listen = cluster->conf->listen, bound, tcp_bound;
	int r = 0;

	if (addr_is_dual_stack(&listen)) /* a member gossips in one address family */
		listen = addr_any(cluster->conf->advertise.any.sa_family, addr_port(&listen));
	for (int tries = chosen ? MAX_PORT_TRIES : 1; tries > 0; tries--) {
		wish = socket_wish(SOCK_TYPE_DATAGRAM, &listen);
		r = sock_get(socks, &wish, &cluster->udp_fd, &bound);
		if (r < 0)
			break;
		wish = socket_wish(SOCK_TYPE_STREAM, &bound);
		r = sock_get(socks, &wish, &cluster->tcp_fd, &tcp_bound);
		if (r != -EADDRINUSE)
			break;
		if (tries > 1)
			sock_give_up(socks, cluster->udp_fd);
	}
	if (r < 0) {
		sock_error_log(&wish, r);
		return err_pass(r);
	}
	cluster->addr = cluster->conf->advertise.len != 0 ? cluster->conf->advertise : bound;
	return 0;
}

static void cluster_free(struct cluster *cluster)
{
	struct subscriber *subscriber;

	loop_thread_stop(&cluster->thread);
	loop_thread_fini(&cluster->thread);
	while ((subscriber = SLIST_FIRST(&cluster->subscribers))) {
		SLIST_REMOVE_HEAD(&cluster->subscribers, entry);
		free(subscriber);
	}
	view_unref(cluster->view);
	identity_close(cluster->identity);
	cluster_metrics_fini(&cluster->metrics);
	crypto_wipe(&cluster->keyring, sizeof(cluster->keyring));
	OBJ_FREE(cluster);
}

static void on_end(void *arg)
{
	drive_stop(OBJ_CAST(struct cluster, arg, CLUSTER_KIND));
}

static int start_thread(struct cluster *cluster, struct view **ret_view)
{
	int r = cluster_metrics_init(&cluster->metrics);

	if (r == 0)
		r = loop_thread_init(&cluster->thread, "cluster", on_end, cluster);
	if (r == 0)
		r = drive_start(cluster);
	if (r == 0 && ret_view)
		*ret_view = cluster->view ? view_ref(cluster->view) : NULL;
	if (r == 0)
		r = loop_thread_start(&cluster->thread);
	return r < 0 ? err_pass(r) : 0;
}

int cluster_start(const struct cluster_start *start, struct cluster **ret_cluster)
{
	struct cluster *cluster = OBJ_NEW(struct cluster, CLUSTER_KIND);

	if (!cluster)
		return err_new(-ENOMEM);
	cluster->node = start->node;
	cluster->conf = start->cluster;
	cluster->role = start->role;
	cluster->rescue_addr = start->rescue_addr;
	cluster->is_draining = start->is_draining;
	cluster->first_ports = start->ports;
	cluster->reader = start->reader;
	if (start->keeper)
		cluster->keeper = *start->keeper;
	if (start->surveyor)
		cluster->surveyor = *start->surveyor;
	if (start->doer)
		cluster->doer = *start->doer;
	SLIST_INIT(&cluster->subscribers);
	int r = open_identity(cluster, start->role);
	if (r == 0)
		r = open_sockets(cluster, start->socks);
	if (r == 0)
		r = start_thread(cluster, start->ret_view);
	if (r < 0) {
		cluster_free(cluster);
		return err_pass(r);
	}
	LOG_INFO("cluster.started", kv_str("member", start->node->name),
		 kv_str("region", start->node->region), kv_addr("listen", &cluster->addr),
		 kv_uint("incarnation", cluster->identity->incarnation));
	*ret_cluster = cluster;
	return 0;
}

/* --- orders --------------------------------------------------------------------------------- */

struct order {
	struct mail mail;
	struct cluster *cluster;
	bool leave;
	struct loop_timer timer;
};

static void on_left(void *arg)
{
	loop_stop(OBJ_CAST(struct cluster, arg, CLUSTER_KIND)->thread.loop);
}

static void on_stop_mail(struct mail *mail, bool dropped)
{
	struct order *order = CONTAINER_OF(mail, struct order, mail);
	const struct swim_event event = { .kind = SWIM_LEAVE };
	struct cluster *cluster = order->cluster;

	if (dropped)
		return;
	if (!order->leave || groups_alone(cluster->groups)) {
		loop_stop(cluster->thread.loop);
		return;
	}
	cluster->leaving = true;
	drive_step(cluster, &event);
	loop_timer_init(&order->timer, cluster->thread.loop, on_left, cluster);
	loop_timer_set(&order->timer, mono_add_ms(loop_now(cluster->thread.loop), LEAVE_MS));
}

static void end_thread(struct cluster *cluster, bool leave)
{
	struct order order = { .cluster = cluster, .leave = leave };

	if (!cluster)
		return;
	MUST(cluster->kind == CLUSTER_KIND);
	order.mail.fn = on_stop_mail;
	mailbox_post(&cluster->thread.mailbox, &order.mail);
	loop_thread_join(&cluster->thread);
	loop_timer_stop(&order.timer);
	cluster_free(cluster);
}

void cluster_stop(struct cluster *cluster)
{
	end_thread(cluster, true);
}

void cluster_hand_over(struct cluster *cluster)
{
	end_thread(cluster, false);
}

struct subscribing {
	struct mail mail;
	struct cluster *cluster;
	struct subscriber *subscriber;
};

static void on_subscribe_mail(struct mail *mail, bool dropped)
{
	struct subscribing *subscribing = CONTAINER_OF(mail, struct subscribing, mail);
	struct cluster *cluster = subscribing->cluster;

	if (dropped) {
		free(subscribing->subscriber);
	} else {
		SLIST_INSERT_HEAD(&cluster->subscribers, subscribing->subscriber, entry);
		if (cluster->view)
			(void)view_give(cluster->view, subscribing->subscriber);
	}
	free(subscribing);
}

int cluster_subscribe(struct cluster *cluster, struct mailbox *mailbox, cluster_view_fn fn,
		      void *arg)
{
	struct subscribing *subscribing = calloc(1, sizeof(*subscribing));
	struct subscriber *subscriber = calloc(1, sizeof(*subscriber));

	if (!subscribing || !subscriber) {
		free(subscribing);
		free(subscriber);
		return err_new(-ENOMEM);
	}
	*subscriber = (struct subscriber){ .mailbox = mailbox, .fn = fn, .arg = arg };
	subscribing->mail.fn = on_subscribe_mail;
	subscribing->cluster = cluster;
	subscribing->subscriber = subscriber;
	mailbox_post(&cluster->thread.mailbox, &subscribing->mail);
	return 0;
}

/* --- reports -------------------------------------------------------------------------------- */

struct report {
	struct mail mail;
	struct cluster *cluster;
	uint32_t key;
	unsigned n_pages; /* of services: there are so many now; 0: says nothing of them */
	size_t len;
	uint8_t bytes[];
};

/* Pages that the last report had and this one has not become empty. */
static void blank_pages(struct cluster *cluster, unsigned n_pages)
{
	for (unsigned page = n_pages; page < cluster->n_service_pages; page++)
		drive_publish(cluster, CONTENT_SERVICES + page, SPAN_NONE);
	cluster->n_service_pages = n_pages;
}

static void on_report_mail(struct mail *mail, bool dropped)
{
	struct report *report = CONTAINER_OF(mail, struct report, mail);

	if (!dropped && !report->cluster->leaving) {
		drive_publish(report->cluster, report->key, span_of(report->bytes, report->len));
		if (report->n_pages > 0)
			blank_pages(report->cluster, report->n_pages);
	}
	free(report);
}

static int post_report(struct cluster *cluster, uint32_t key, struct span bytes, unsigned n_pages)
{
	struct report *report = malloc(sizeof(*report) + bytes.len);

	if (!report)
		return err_new(-ENOMEM);
	*report = (struct report){
		.cluster = cluster, .key = key, .n_pages = n_pages, .len = bytes.len
	};
	if (bytes.len > 0)
		memcpy(report->bytes, bytes.at, bytes.len);
	report->mail.fn = on_report_mail;
	mailbox_post(&cluster->thread.mailbox, &report->mail);
	return 0;
}

int cluster_report_services(struct cluster *cluster, const struct service_report *services,
			    size_t n)
{
	CLEANUP(free_drop) struct view_service *rows = calloc(n + 1, sizeof(*rows));
	struct service_pages pages;

	if (!rows)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++)
		rows[i] = (struct view_service){ .name = services[i].name,
						 .health = services[i].health,
						 .share_pct = services[i].share_pct,
						 .n_origins = services[i].n_origins,
						 .n_origins_up = services[i].n_origins_up,
						 .capacity_rps = services[i].capacity_rps };
	int r = service_pages_pack(rows, n, &pages);
	for (unsigned page = 0; r == 0 && page < pages.n; page++)
		r = post_report(cluster, CONTENT_SERVICES + page, buf_span(&pages.pages[page]),
				page + 1 == pages.n ? pages.n : 0);
	service_pages_fini(&pages);
	return err_pass(r);
}

int cluster_report_load(struct cluster *cluster, const struct load_report *all,
			const struct service_load *services, size_t n)
{
	struct content_load load = { .requests_per_second = all->requests_per_second,
				     .open_connections = all->open_connections,
				     .busy_permille = all->busy_permille,
				     .traffic = all->traffic };
	uint8_t bytes[CONTENT_MAX_BYTES];

	if (all->errors)
		load.errors = *all->errors;
	for (size_t i = 0; i < n; i++)
		content_add_service_load(&load, services[i].name, services[i].requests_per_second);
	return post_report(cluster, CONTENT_LOAD, span_of(bytes, content_pack_load(&load, bytes)),
			   0);
}

int cluster_report_ports(struct cluster *cluster, const struct public_ports *ports)
{
	uint8_t bytes[CONTENT_MAX_BYTES];

	return post_report(cluster, CONTENT_NODE, drive_pack_node(cluster, ports, bytes), 0);
}

int cluster_report_note(struct cluster *cluster, enum note note, struct span bytes)
{
	if (bytes.len > NOTE_MAX_BYTES)
		return err_new(-EINVAL);
	return post_report(cluster, CONTENT_NOTES + note, bytes, 0);
}

/* --- what all must do ----------------------------------------------------------------------- */

struct word {
	struct mail mail;
	struct cluster *cluster;
	struct events_event event; /* its bytes are ours */
	uint8_t bytes[];
};

/* Whoever has asked for it is told when it could not be said. */
static void on_word_mail(struct mail *mail, bool dropped)
{
	struct word *word = CONTAINER_OF(mail, struct word, mail);

	if (!dropped && !drive_events_step(word->cluster, &word->event))
		drive_events_refuse(word->cluster, word->event.token);
	free(word);
}

static int post_word(struct cluster *cluster, const struct events_event *event)
{
	struct word *word = malloc(sizeof(*word) + event->bytes.len);

	MUST(cluster->doer.fn);
	if (!word)
		return err_new(-ENOMEM);
	*word = (struct word){ .cluster = cluster, .event = *event };
	if (event->bytes.len)
		memcpy(word->bytes, event->bytes.at, event->bytes.len);
	word->event.bytes = span_of(word->bytes, event->bytes.len);
	word->mail.fn = on_word_mail;
	mailbox_post(&cluster->thread.mailbox, &word->mail);
	return 0;
}

int cluster_issue(struct cluster *cluster, enum cluster_event kind, struct span bytes, void *token)
{
	const struct events_event event = {
		.kind = EVENTS_ISSUE, .what = kind, .bytes = bytes, .token = token
	};

	_Static_assert((int)CLUSTER_EVENT_BYTES == (int)EVENT_MAX_BYTES, "the core takes them");
	MUST(bytes.len <= CLUSTER_EVENT_BYTES);
	return err_pass(post_word(cluster, &event));
}

int cluster_done(struct cluster *cluster, const struct member_id *owner, uint64_t number, int r)
{
	const struct events_event event = { .kind = r < 0 ? EVENTS_FAILED : EVENTS_DONE,
					    .owner = *owner,
					    .number = number };

	return err_pass(post_word(cluster, &event));
}
