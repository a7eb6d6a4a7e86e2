/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_upgrade: the control thread watches the channel, and the workers take turns to read from
 * it. Objects must come from the workers' malloc arenas, or their memory would not be reused after
 * eviction.
 */
#include "edge/purge/cache_upgrade.h"

#include <fcntl.h>

#include "core/base/obj.h"
#include "core/listen/sock_state_channel.h"
#include "daemon/lifecycle/worker_thread.h"
#include "edge/cache/transfer.h"
#include "edge/purge/cache_stores.h"

/* One read holds the positions of PURGE_SOURCES_MAX members. */
enum { READ_BYTES = 128 << 10, BUFFER_MAX_BYTES = 4 << 20 };

struct cache_upgrade {
	const struct edge_env *env;
	struct upgrade_link *link;
	int from_fd, to_fd; /* the channels to the previous and the next process; -1: none */
	bool has_offered;   /* the starting process has the purge positions */
	struct loop_io io;
	size_t n_reads;
	/* These belong to the thread that has the mail: */
	struct mail mail;
	struct transfer_reader reader; /* owns `stores`, and a reference to each */
	struct buf in;
	int64_t now_s;
	bool has_more;
};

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
	struct cache_upgrade *upgrade = CONTAINER_OF(mail, struct cache_upgrade, mail);

	if (dropped)
		return;
	upgrade->has_more = read_channel(upgrade);
	mail->fn = on_channel_read;
	mailbox_post(&upgrade->env->daemon->mailbox, mail);
}

static void on_channel_readable(void *arg)
{
	struct cache_upgrade *upgrade = arg;
	size_t turn = upgrade->n_reads++ % upgrade->env->daemon->n_workers;

	loop_io_want(&upgrade->io, false, false);
	upgrade->now_s = loop_wall_s(upgrade->env->loop);
	upgrade->mail.fn = on_channel_turn;
	mailbox_post(&upgrade->env->daemon->workers[turn]->thread.mailbox, &upgrade->mail);
}

void cache_upgrade_connect(struct cache_upgrade *upgrade)
{
	upgrade->from_fd = sock_successor_take_channel(upgrade->env->daemon->predecessor);
	upgrade_link_connect(upgrade->link, upgrade->from_fd);
}

void cache_upgrade_receive(struct cache_upgrade *upgrade)
{
	struct transfer_reader *reader = &upgrade->reader;

	if (upgrade->from_fd < 0)
		return;
	reader->stores = list_transferable(upgrade->env->config, &reader->n_stores);
	for (size_t i = 0; i < reader->n_stores; i++)
		cache_ref(reader->stores[i]);
	buf_init(&upgrade->in, BUFFER_MAX_BYTES);
	loop_io_init(&upgrade->io, upgrade->env->loop, upgrade->from_fd, on_channel_readable, NULL,
		     upgrade);
	if (!reader->n_stores || !read_channel(upgrade) || !reader->has_positions ||
	    loop_io_want(&upgrade->io, true, false) < 0)
		stop_receiving(upgrade);
}

/* ---- the old process ---- */

/* The new process may not know what an unfinished rollout has cached, and so could not undo it. */
void cache_upgrade_offer(struct cache_upgrade *upgrade, const struct purge_sources *positions)
{
	int fd = sock_offer_channel(upgrade->env->daemon->offer);
	bool offers =
		!upgrade->env->is_provisional && edge_shares_cache(upgrade->env->config->edge);

	upgrade->has_offered = transfer_send_positions(fd, offers ? positions : NULL) && offers;
	upgrade_link_listen(upgrade->link, fd);
}

void cache_upgrade_commit(struct cache_upgrade *upgrade)
{
	upgrade_link_commit(upgrade->link);
	if (upgrade->has_offered && !upgrade->env->is_provisional)
		upgrade->to_fd =
			fcntl(sock_offer_channel(upgrade->env->daemon->offer), F_DUPFD_CLOEXEC, 0);
}

void cache_upgrade_transfer(struct cache_upgrade *upgrade)
{
	size_t n;

	if (upgrade->to_fd < 0)
		return;
	struct cache **stores = list_transferable(upgrade->env->config, &n);
	for (size_t i = 0; i < n; i++)
		cache_disable(stores[i]);
	transfer_send_stores(upgrade->to_fd, stores, n, loop_wall_s(upgrade->env->loop));
	free(stores);
	fd_drop(&upgrade->to_fd);
}

struct cache_upgrade *cache_upgrade_new(const struct edge_env *env, struct upgrade_link *link)
{
	struct cache_upgrade *upgrade = malloc(sizeof(*upgrade));

	if (upgrade)
		*upgrade = (struct cache_upgrade){ env, link, .from_fd = -1, .to_fd = -1 };
	return upgrade;
}

void cache_upgrade_free(struct cache_upgrade *upgrade)
{
	if (!upgrade)
		return;
	stop_receiving(upgrade);
	cache_upgrade_transfer(upgrade);
	free(upgrade);
}
