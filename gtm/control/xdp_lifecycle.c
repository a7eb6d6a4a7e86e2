/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_lifecycle: in a binary upgrade, the new process inherits the BPF links, because detaching a
 * program resets many NICs. A queue takes only one AF_XDP socket, so the new process binds its own
 * after the old one has exited. The UDP sockets serve in between.
 */
#include "gtm/control/xdp_lifecycle.h"

#include "core/base/error.h"
#include "core/process/privileges.h"
#include "daemon/problems/problem.h"
#include "gtm/control/socket_bind.h"
#include "gtm/transport/xdp_interface_attach.h"

enum { SOON_MS = 50, RETRY_MS = 1000, BIND_OVERDUE_MS = 15000, MAX_EVENTS_PER_TURN = 64 };

struct gtm_xdp {
	uint32_t kind;
	const struct daemon *daemon;
	struct gtm_config *const *config;
	int handover_fd; /* owned by the registry, or HANDOVER_NONE */
	int watch_fd;
	struct loop_io watch_io;
	struct loop_timer bind_timer, update_timer;
	mono_t bind_deadline;
	bool is_suspended, is_update_due;
	struct metric_source metrics;
	struct problem_source problems;
	size_t n;
	struct xdp_interface interfaces[];
};

#define XDP_KIND OBJ_KIND('g', 'x', 'd', 'p')

/* ---- addresses ---- */

static void schedule_xdp_update(struct gtm_xdp *xdp, int64_t delay_ms)
{
	if (!xdp->is_update_due)
		loop_timer_set(&xdp->update_timer,
			       mono_add_ms(loop_now(xdp->daemon->start.loop), delay_ms));
	xdp->is_update_due = true;
}

void gtm_xdp_update(struct gtm_xdp *xdp)
{
	for (size_t i = 0; xdp && i < xdp->n; i++) {
		const struct gtm_dns_conf *dns = &(*xdp->config)->gtm->dns;

		if (!xdp_interface_redirect(&xdp->interfaces[i], dns->listen,
					    xdp->is_suspended ? 0 : dns->n_listen))
			schedule_xdp_update(xdp, RETRY_MS);
	}
}

static void on_xdp_update_timer(void *arg)
{
	struct gtm_xdp *xdp = OBJ_CAST(struct gtm_xdp, arg, XDP_KIND);

	xdp->is_update_due = false;
	gtm_xdp_update(xdp);
}

/* The events are discarded, because an update reads the whole state. */
static void on_netdev_event(void *arg)
{
	struct gtm_xdp *xdp = OBJ_CAST(struct gtm_xdp, arg, XDP_KIND);

	for (unsigned i = 0; i < MAX_EVENTS_PER_TURN; i++)
		if (recv(xdp->watch_fd, &(char){ 0 }, 1, 0) < 0)
			break;
	schedule_xdp_update(xdp, SOON_MS);
}

void gtm_xdp_suspend(struct gtm_xdp *xdp, bool is_suspended)
{
	if (!xdp || xdp->is_suspended == is_suspended)
		return;
	xdp->is_suspended = is_suspended;
	gtm_xdp_update(xdp);
}

/* ---- binary upgrade: one message has the links, and the index of each one's interface ---- */

/* Closes the links that no interface needs. */
static void receive_xdp_links(struct gtm_xdp *xdp)
{
	int indexes[XDP_MAX_INTERFACES] = { 0 }, fds[XDP_MAX_INTERFACES];
	unsigned n = XDP_MAX_INTERFACES;

	(void)sock_receive_fds(xdp->handover_fd, (struct iovec){ indexes, sizeof(indexes) }, fds,
			       &n);
	for (unsigned i = 0; i < n; i++) {
		for (struct xdp_interface *to = xdp->interfaces; to < xdp->interfaces + xdp->n;
		     to++)
			if (to->sockets && to->link_fd < 0 && to->netdev.index == indexes[i])
				to->link_fd = TAKE_FD(fds[i]);
		fd_drop(&fds[i]);
	}
}

void gtm_xdp_offer(struct gtm_xdp *xdp)
{
	int indexes[XDP_MAX_INTERFACES] = { 0 }, fds[XDP_MAX_INTERFACES] = { 0 };
	unsigned n = 0;

	if (!xdp)
		return;
	receive_xdp_links(xdp); /* a failed upgrade may have left its message */
	for (size_t i = 0; i < xdp->n; i++) {
		if (xdp->interfaces[i].link_fd < 0)
			continue;
		indexes[n] = xdp->interfaces[i].netdev.index;
		fds[n++] = xdp->interfaces[i].link_fd;
	}
	/* If this fails, the new process reports that it cannot attach its filter. */
	(void)sock_send_fds(xdp->handover_fd, (struct iovec){ indexes, n * sizeof(int) }, fds, n);
}

/* ---- start-up and shutdown ---- */

static void bind_xdp_queues(void *arg)
{
	struct gtm_xdp *xdp = OBJ_CAST(struct gtm_xdp, arg, XDP_KIND);
	const struct daemon *daemon = xdp->daemon;
	const mono_t now = loop_now(xdp->daemon->start.loop);
	const bool is_overdue = mono_before(xdp->bind_deadline, now);

	for (size_t i = 0; daemon->phase == DAEMON_SERVING && i < xdp->n; i++) {
		struct xdp_interface *interface = &xdp->interfaces[i];
		unsigned queue = interface->n_bound;

		if (!xdp_interface_bind(interface, is_overdue))
			loop_timer_set(&xdp->bind_timer,
				       mono_add_ms(now, is_overdue ? RETRY_MS : SOON_MS));
		for (; queue < interface->n_bound; queue++)
			gtm_worker_add_xdp(daemon->workers[queue % daemon->n_workers],
					   interface->sockets[queue]);
	}
}

static void write_xdp_metrics(struct metric_scrape *sheet, void *arg)
{
	const struct gtm_xdp *xdp = OBJ_CAST(struct gtm_xdp, arg, XDP_KIND);

	for (size_t i = 0; i < xdp->n; i++)
		xdp_interface_write_metrics(&xdp->interfaces[i], sheet);
}

static void report_xdp_fallbacks(struct problem_list *list, void *arg)
{
	const struct gtm_xdp *xdp = OBJ_CAST(struct gtm_xdp, arg, XDP_KIND);

	for (size_t i = 0; i < xdp->n; i++) {
		if (!xdp_interface_is_serving(&xdp->interfaces[i]))
			problem_add(list, PROBLEM_WARNING, "xdp",
				    "GTM {member} uses sockets instead of AF_XDP on %s: see "
				    "xdp.fallback in its log",
				    xdp->interfaces[i].netdev.name);
	}
}

int gtm_xdp_open(const struct daemon *daemon, struct gtm_config *const *config,
		 struct gtm_xdp **ret_xdp)
{
	const struct gtm_xdp_conf *conf = &(*config)->gtm->dns.xdp;

	MUST(daemon->n_workers == 0);
	if (!conf->set)
		return 0;
	struct gtm_xdp *xdp =
		calloc(1, sizeof(*xdp) + conf->n_interfaces * sizeof(*xdp->interfaces));
	if (!xdp)
		return err_new(-ENOMEM);
	*xdp = (struct gtm_xdp){ .kind = XDP_KIND,
				 .daemon = daemon,
				 .config = config,
				 .watch_fd = -1,
				 .metrics = { .fn = write_xdp_metrics, .arg = xdp },
				 .problems = { .fn = report_xdp_fallbacks, .arg = xdp },
				 .n = conf->n_interfaces };
	*ret_xdp = xdp;
	loop_timer_init(&xdp->bind_timer, daemon->start.loop, bind_xdp_queues, xdp);
	loop_timer_init(&xdp->update_timer, daemon->start.loop, on_xdp_update_timer, xdp);
	for (size_t i = 0; i < xdp->n; i++)
		xdp_interface_open(&xdp->interfaces[i],
				   (struct xdp_socket_conf){ .interface = conf->interfaces[i],
							     .ring_size = conf->ring_size,
							     .zero_copy = conf->zero_copy });
	metric_source_add(&xdp->metrics);
	problem_source_add(&xdp->problems);
	int r = xdp_netdev_watch(&xdp->watch_fd);
	if (r == 0) {
		loop_io_init(&xdp->watch_io, daemon->start.loop, xdp->watch_fd, on_netdev_event,
			     NULL, xdp);
		r = loop_io_want(&xdp->watch_io, true, false);
	}
	for (size_t i = 0; r < 0 && i < xdp->n; i++)
		xdp_interface_check(&xdp->interfaces[i], XDP_STEP_WATCH, r);
	/* Root needs its capabilities until it switches to process.user. */
	return geteuid() == 0 ? 0 : err_pass(privileges_drop_capabilities());
}

int gtm_xdp_attach(struct gtm_xdp *xdp)
{
	if (!xdp)
		return 0;
	int r = gtm_bind_handover(xdp->daemon, "xdp-links", "xdp", &xdp->handover_fd);
	if (r < 0)
		return err_pass(r);
	if (xdp->handover_fd != HANDOVER_NONE)
		receive_xdp_links(xdp);
	for (size_t i = 0; i < xdp->n; i++)
		xdp_interface_attach(&xdp->interfaces[i]);
	return 0;
}

void gtm_xdp_start(struct gtm_xdp *xdp)
{
	if (!xdp)
		return;
	MUST(xdp->daemon->phase == DAEMON_SERVING && xdp->daemon->n_workers > 0);
	for (size_t i = 0; i < xdp->n; i++)
		xdp_interface_take_over(&xdp->interfaces[i]);
	gtm_xdp_update(xdp);
	xdp->bind_deadline = mono_add_ms(loop_now(xdp->daemon->start.loop), BIND_OVERDUE_MS);
	bind_xdp_queues(xdp);
}

void gtm_xdp_close(struct gtm_xdp *xdp)
{
	if (!xdp)
		return;
	metric_source_remove(&xdp->metrics);
	problem_source_remove(&xdp->problems);
	loop_timer_stop(&xdp->bind_timer);
	loop_timer_stop(&xdp->update_timer);
	loop_io_stop(&xdp->watch_io);
	fd_drop(&xdp->watch_fd);
	for (size_t i = 0; i < xdp->n; i++)
		xdp_interface_close(&xdp->interfaces[i]);
	OBJ_FREE(xdp);
}
