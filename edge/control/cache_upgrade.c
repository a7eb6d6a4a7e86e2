/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_upgrade: the control thread watches the channel, and the workers take turns to read from
 * it. Objects must come from the workers' malloc arenas, or their memory would not be reused after
 * eviction.
 */
#include "edge/control/cache_upgrade.h"

#include <fcntl.h>

#include "core/base/obj.h"
#include "core/listen/sock_state_channel.h"
#include "daemon/lifecycle/worker_thread.h"
#include "edge/control/control_priv.h"
#include "edge/control/upgrade_link.h"

/* One read holds the positions of PURGE_SOURCES_MAX members. */
enum { READ_BYTES = 128 << 10, BUFFER_MAX_BYTES = 4 << 20 };

static bool store_is_shared(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_routes; k++) {
			const struct cache_rules_conf *cache = &edge->services[i].routes[k].cache;
			if (cache_is_shared(cache) && strcmp(cache->store, name) == 0)
				return true;
		}
	}
	return false;
}

/* Returns an owned array of borrowed stores, or NULL. */
static struct cache **list_transferable(const struct edge_config *config, size_t *ret_n)
{
	struct cache **stores = calloc(config->edge->n_stores + 1, sizeof(struct cache *));

	*ret_n = 0;
	for (size_t i = 0; stores && i < config->edge->n_stores; i++) {
		const struct cache_conf *conf = &config->edge->stores[i];
		if (!conf->disk.set && store_is_shared(config->edge, conf->name))
			stores[(*ret_n)++] = config->caches[i];
	}
	return stores;
}

/* ---- the new process ---- */

static void stop_receiving(struct cache_upgrade *upgrade)
{
	if (upgrade->from_fd < 0)
		return;
	if (upgrade->n_reads)
		LOG_INFO("cache.inherited", kv_uint("objects", upgrade->reader.n_objects));
	loop_io_stop(&upgrade->io);
	fd_drop(&upgrade->from_fd);
	buf_fini(&upgrade->in);
	transfer_reader_fini(&upgrade->reader);
	for (size_t i = 0; i < upgrade->reader.n_stores; i++)
		cache_unref(upgrade->reader.stores[i]);
	free(upgrade->reader.stores);
}

/* Returns false at the end of the stream. */
static bool read_channel(struct cache_upgrade *upgrade)
{
	uint8_t *at = buf_reserve(&upgrade->in, READ_BYTES);
	ssize_t n = at ? read(upgrade->from_fd, at, READ_BYTES) : 0;

	if (n <= 0)
		return n < 0 && errno == EAGAIN;
	buf_grew(&upgrade->in, (size_t)n);
	struct span rest = buf_span(&upgrade->in);
	bool is_valid = transfer_read(&upgrade->reader, &rest, upgrade->now_s);
	buf_drop_front(&upgrade->in, upgrade->in.len - rest.len);
	return is_valid;
}

static void on_channel_read(struct mail *mail, bool dropped)
{
	struct cache_upgrade *upgrade = CONTAINER_OF(mail, struct cache_upgrade, mail);

	if (!dropped && (!upgrade->has_more || loop_io_want(&upgrade->io, true, false) < 0))
		stop_receiving(upgrade);
}

/* On a worker. */
static void on_channel_turn(struct mail *mail, bool dropped)
{
	struct edge_control *control = CONTAINER_OF(mail, struct edge_control, cache_upgrade.mail);

	if (dropped)
		return;
	control->cache_upgrade.has_more = read_channel(&control->cache_upgrade);
	mail->fn = on_channel_read;
	mailbox_post(&control->daemon.mailbox, mail);
}

static void on_channel_readable(void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	struct cache_upgrade *upgrade = &control->cache_upgrade;
	size_t turn = upgrade->n_reads++ % control->daemon.n_workers;

	loop_io_want(&upgrade->io, false, false);
	upgrade->now_s = loop_wall_s(control->env.loop);
	upgrade->mail.fn = on_channel_turn;
	mailbox_post(&control->daemon.workers[turn]->thread.mailbox, &upgrade->mail);
}

void cache_upgrade_connect(struct edge_control *control)
{
	control->cache_upgrade.from_fd = sock_successor_take_channel(control->daemon.predecessor);
	upgrade_link_connect(control->upgrade_link, control->cache_upgrade.from_fd);
}

void cache_upgrade_receive(struct edge_control *control)
{
	struct cache_upgrade *upgrade = &control->cache_upgrade;
	struct transfer_reader *reader = &upgrade->reader;

	if (upgrade->from_fd < 0)
		return;
	reader->stores = list_transferable(control->env.config, &reader->n_stores);
	for (size_t i = 0; i < reader->n_stores; i++)
		cache_ref(reader->stores[i]);
	buf_init(&upgrade->in, BUFFER_MAX_BYTES);
	loop_io_init(&upgrade->io, control->env.loop, upgrade->from_fd, on_channel_readable, NULL,
		     control);
	if (!reader->n_stores || !read_channel(upgrade) || !reader->has_positions ||
	    loop_io_want(&upgrade->io, true, false) < 0)
		stop_receiving(upgrade);
}

/* ---- the old process ---- */

/* The new process may not know what an unfinished rollout has cached, and so could not undo it. */
void cache_upgrade_offer(struct edge_control *control)
{
	int fd = sock_offer_channel(control->daemon.offer);
	bool offers = !control->env.is_provisional && owner_publish_is_wanted(control);

	control->cache_upgrade.has_offered =
		transfer_send_positions(fd, offers ? &control->purge_positions : NULL) && offers;
	upgrade_link_listen(control->upgrade_link, fd);
}

void cache_upgrade_commit(struct edge_control *control)
{
	upgrade_link_commit(control->upgrade_link);
	if (control->cache_upgrade.has_offered && !control->env.is_provisional)
		control->cache_upgrade.to_fd =
			fcntl(sock_offer_channel(control->daemon.offer), F_DUPFD_CLOEXEC, 0);
}

void cache_upgrade_transfer(struct edge_control *control)
{
	struct cache_upgrade *upgrade = &control->cache_upgrade;
	size_t n;

	if (upgrade->to_fd < 0)
		return;
	struct cache **stores = list_transferable(control->env.config, &n);
	for (size_t i = 0; i < n; i++)
		cache_disable(stores[i]);
	transfer_send_stores(upgrade->to_fd, stores, n, loop_wall_s(control->env.loop));
	free(stores);
	fd_drop(&upgrade->to_fd);
}

void cache_upgrade_finish(struct edge_control *control)
{
	purge_relay_close(&control->purge_relay);
	stop_receiving(&control->cache_upgrade);
	cache_upgrade_transfer(control);
}
