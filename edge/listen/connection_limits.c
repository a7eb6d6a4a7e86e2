/* SPDX-License-Identifier: Apache-2.0
 *
 * connection_limits: limits the connections of each client and of the edge. At the edge's limit, a
 * new connection evicts another or is refused.
 */
#include <fcntl.h>
#include <netinet/tcp.h>

#include "core/log/log.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/listen/listener_priv.h"

void client_count_release(_Atomic uint32_t *count)
{
	if (count)
		atomic_fetch_sub_explicit(count, 1, memory_order_relaxed);
}

bool client_count_acquire(struct listener *listener, const struct addr *from,
			  _Atomic uint32_t **ret_count)
{
	const struct listener_conf *conf = &listener->conf;
	bool is_v6 = addr_ip(from).len == 16;

	*ret_count = NULL;
	if (!listener->counts)
		return true;
	struct prefix client = prefix_of(from, is_v6 ? conf->client_v6_bits : conf->client_v4_bits);
	_Atomic uint32_t *count = conn_counts_find(listener->counts, &client);
	if (!count)
		return true;
	uint32_t before = atomic_fetch_add_explicit(count, 1, memory_order_relaxed);
	if (conf->max_client_conns && before >= conf->max_client_conns) {
		client_count_release(count);
		metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_LIMITED, 1);
		return false;
	}
	*ret_count = count;
	return true;
}

/* Moves the connection to the lowest free descriptor, which an eviction has just released. Only
 * then does a descriptor's number show how many are open. Returns false if it is still too high. */
static bool fd_move_lowest(const struct listener *listener, int *fd)
{
	int lower = fcntl(*fd, F_DUPFD_CLOEXEC, 0);

	if (lower < 0)
		return false;
	close(*fd);
	*fd = lower;
	return lower <= listener->max_fd;
}

bool listener_admit(struct listener *listener, int *fd, const _Atomic uint32_t *count)
{
	bool full = atomic_load_explicit(listener->n_open, memory_order_relaxed) >=
		    (int64_t)listener->conf.max_conns;
	bool high = fd && listener->max_fd && *fd > listener->max_fd;
	bool is_out_of_fds =
		fd && listener->refusals &&
		atomic_load_explicit(&listener->refusals->is_out_of_fds, memory_order_relaxed);

	if (!full && !high && !is_out_of_fds)
		return true;
	uint32_t n_client_conns = count ? atomic_load_explicit(count, memory_order_relaxed) : 1;
	if (listener->conn_set && conn_set_evict_one(listener->conn_set, n_client_conns - 1) &&
	    (!high || fd_move_lowest(listener, fd)))
		return true;
	if (!high && !is_out_of_fds && listener->evict_quic &&
	    listener->evict_quic(listener->on_empty_arg, n_client_conns - 1))
		return true;
	LOG_WARN(
		"listener.full", kv_str("listener", listener->name),
		kv_str("limit", full ? "limits.connections" : "descriptors"),
		kv_str("do", full ? "raise limits.connections" : "raise LimitNOFILE or ulimit -n"));
	metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_REFUSED, 1);
	/* Otherwise only this client is refused, because it has more connections than others. */
	if (n_client_conns == 1 || !listener->conn_set || !conn_set_can_evict(listener->conn_set))
		refusals_add(listener->refusals, full ? REFUSAL_CONNECTIONS : REFUSAL_DESCRIPTORS);
	return false;
}

/* For a listening socket, tcpi_unacked is the length of the queue, and tcpi_sacked its limit. */
bool listener_backlog_is_full(const struct listener *listener)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	if (listener->draining || listener->quic)
		return false;
	if (getsockopt(listener->io.fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0)
		return false;
	return info.tcpi_state == TCP_LISTEN &&
	       info.tcpi_unacked > info.tcpi_sacked - info.tcpi_sacked / 8;
}
