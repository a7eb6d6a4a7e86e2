/* SPDX-License-Identifier: Apache-2.0
 *
 * latency_channel: an edge's table of round-trip times, and the feed on lines and the clock.
 */
#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/rtt_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"

static void on_timer(void *arg)
{
	struct cluster *cluster = drive_enter(arg);

	loop_timer_set(&cluster->feed_timer,
		       feed_run(cluster->feed, loop_now(cluster->thread.loop)));
}

static void run_soon(struct cluster *cluster)
{
	loop_timer_set(&cluster->feed_timer, loop_now(cluster->thread.loop));
}

/* --- into the table ------------------------------------------------------------------------- */

static void find_news(struct cluster *cluster)
{
	struct digest_row row;

	while (rtt_table_next_news(cluster->rtts, loop_now(cluster->thread.loop), &row))
		metric_add(cluster->metrics.block, CLUSTER_METRIC_LATENCY_NEWS, 1);
	metric_set(cluster->metrics.block, CLUSTER_METRIC_LATENCY_NETS,
		   (int64_t)rtt_table_n_nets(cluster->rtts));
}

struct samples_mail {
	struct mail mail;
	struct cluster *cluster;
	size_t n;
	struct rtt_sample samples[];
};

static void on_samples_mail(struct mail *mail, bool dropped)
{
	CLEANUP(free_drop)
	struct samples_mail *batch = CONTAINER_OF(mail, struct samples_mail, mail);

	if (dropped)
		return;
	struct cluster *cluster = drive_enter(batch->cluster);

	for (size_t i = 0; i < batch->n; i++)
		rtt_table_add(cluster->rtts, batch->samples[i].net, batch->samples[i].rtt_us,
			      loop_now(cluster->thread.loop));
	find_news(cluster);
}

int cluster_report_rtts(struct cluster *cluster, const struct rtt_sample *samples, size_t n)
{
	struct samples_mail *batch = malloc(sizeof(*batch) + n * sizeof(*samples));

	MUST(cluster->role == ROLE_EDGE);
	if (!batch)
		return err_new(-ENOMEM);
	*batch = (struct samples_mail){ .mail.fn = on_samples_mail, .cluster = cluster, .n = n };
	memcpy(batch->samples, samples, n * sizeof(*samples));
	mailbox_post(&cluster->thread.mailbox, &batch->mail);
	return 0;
}

/* --- to the surveyor ------------------------------------------------------------------------ */

struct rows_mail {
	struct mail mail;
	struct cluster_surveyor to; /* a copy: the cluster may have ended meanwhile */
	char region[CERTIFICATE_NAME_MAX];
	struct member_id from;
	size_t n;
	struct digest_row rows[];
};

static void on_rows_mail(struct mail *mail, bool dropped)
{
	struct rows_mail *batch = CONTAINER_OF(mail, struct rows_mail, mail);

	if (!dropped)
		batch->to.fn(batch->region, &batch->from, batch->rows, batch->n, batch->to.arg);
	free(batch);
}

static void give(struct cluster *cluster, const struct member_id *from,
		 const struct digest_row *rows, size_t n)
{
	const struct certificate *certificate = drive_certificate(cluster, from);
	struct rows_mail *batch = certificate ? malloc(sizeof(*batch) + n * sizeof(*rows)) : NULL;

	if (!batch)
		return; /* what still has clients is told again within the hour */
	*batch = (struct rows_mail){
		.mail.fn = on_rows_mail, .to = cluster->surveyor, .from = *from, .n = n
	};
	memcpy(batch->region, certificate->region, sizeof(batch->region));
	memcpy(batch->rows, rows, n * sizeof(*rows));
	mailbox_post(cluster->surveyor.mailbox, &batch->mail);
}

/* --- what the feed asks of us --------------------------------------------------------------- */

static void on_take(void *arg, const struct member_id *from, const struct digest_row *rows,
		    size_t n)
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);

	metric_add(cluster->metrics.block, CLUSTER_METRIC_LATENCY_ROWS_IN, n);
	if (!cluster->rtts) {
		give(cluster, from, rows, n);
		return;
	}
	for (size_t i = 0; i < n; i++)
		rtt_table_merge(cluster->rtts, &rows[i], loop_now(cluster->thread.loop));
	find_news(cluster);
}

static void on_send(void *arg, const struct member_id *to, const struct feed_message *message)
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);
	const struct member *member = groups_member(cluster->groups, to);

	if (!member || !member_is_live(member->state))
		return;
	metric_add(cluster->metrics.block, CLUSTER_METRIC_LATENCY_BYTES_OUT, message->rows.len);
	drive_send(cluster, to, &member->alive.addr, SWIM_TCP,
		   feed_encode(message, cluster->bytes, SWIM_MAX_STREAM_BYTES));
}

static bool takes_part(void *arg, const struct member_id *id)
{
	const struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);
	const struct member *member = groups_member(cluster->groups, id);

	return member && member->alive.protocol_max >= SWIM_PROTOCOL_FEED;
}

bool drive_feed_hear(struct cluster *cluster, const struct member_id *from, struct span plain)
{
	struct feed_message message;

	if (feed_decode(&cluster->in, plain, &message) != WIRE_OK)
		return false;
	metric_add(cluster->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	if (!cluster->feed)
		return true;
	run_soon(cluster);
	return feed_hear(cluster->feed, from, &message, loop_now(cluster->thread.loop));
}

void drive_feed_members(struct cluster *cluster)
{
	if (!cluster->feed)
		return;
	feed_set_view(cluster->feed, cluster->view);
	run_soon(cluster);
}

int drive_feed_start(struct cluster *cluster)
{
	struct feed_conf conf = { .bytes_per_s = cluster->conf->latency_bytes_per_s,
				  .takes_part = takes_part,
				  .send = on_send,
				  .take = on_take,
				  .arg = cluster };
	uint64_t seed;

	if (cluster->role != ROLE_EDGE && !cluster->surveyor.fn)
		return 0;
	loop_timer_init(&cluster->feed_timer, cluster->thread.loop, on_timer, cluster);
	int r = crypto_random(&seed, sizeof(seed));
	if (r == 0)
		r = crypto_random(&conf.life, sizeof(conf.life));
	if (r == 0 && cluster->role == ROLE_EDGE)
		r = rtt_table_new(RTT_TABLE_EDGE_BYTES, seed, &cluster->rtts);
	conf.table = cluster->rtts;
	return r < 0 ? err_pass(r) : err_pass(feed_new(&conf, &cluster->feed));
}

void drive_feed_stop(struct cluster *cluster)
{
	loop_timer_stop(&cluster->feed_timer);
	feed_free(TAKE(cluster->feed));
	rtt_table_free(TAKE(cluster->rtts));
}
