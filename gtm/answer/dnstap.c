/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/answer/dnstap.h"

#include <fstrm.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/thread.h"
#include "proto/dnstap.pb-c.h"

#define CONTENT_TYPE "protobuf:dnstap.Dnstap"

enum { QUEUE_FRAMES = 4096, MAX_IDENTITY = 255 };

struct dnstap {
	uint32_t kind;
	int what;
	uint32_t one_in;
	_Atomic uint32_t n_seen;
	uint8_t identity[MAX_IDENTITY];
	size_t identity_len;
	struct fstrm_iothr *thread; /* owned */
	struct fstrm_iothr_queue *queue;
};

#define DNSTAP_KIND OBJ_KIND('d', 't', 'a', 'p')

static struct fstrm_writer *unix_writer(const struct addr *to,
					const struct fstrm_writer_options *frames)
{
	struct fstrm_unix_writer_options *options = fstrm_unix_writer_options_init();

	if (!options)
		return NULL;
	fstrm_unix_writer_options_set_socket_path(options, to->un.sun_path);
	struct fstrm_writer *writer = fstrm_unix_writer_init(options, frames);
	fstrm_unix_writer_options_destroy(&options);
	return writer;
}

static struct fstrm_writer *tcp_writer(const struct addr *to,
				       const struct fstrm_writer_options *frames)
{
	struct fstrm_tcp_writer_options *options = fstrm_tcp_writer_options_init();
	char ip[IP_TEXT_MAX], port[8];

	if (!options)
		return NULL;
	snprintf(port, sizeof(port), "%u", addr_port(to));
	fstrm_tcp_writer_options_set_socket_address(options, addr_ip_text(to, ip));
	fstrm_tcp_writer_options_set_socket_port(options, port);
	struct fstrm_writer *writer = fstrm_tcp_writer_init(options, frames);
	fstrm_tcp_writer_options_destroy(&options);
	return writer;
}

static struct fstrm_iothr *start_fstrm_thread(const struct addr *to)
{
	struct fstrm_writer_options *frames = fstrm_writer_options_init();
	struct fstrm_iothr_options *options = fstrm_iothr_options_init();
	struct fstrm_writer *writer = NULL;
	struct fstrm_iothr *thread = NULL;

	if (frames && options) {
		fstrm_writer_options_add_content_type(frames, CONTENT_TYPE,
						      sizeof(CONTENT_TYPE) - 1);
		fstrm_iothr_options_set_queue_model(options, FSTRM_IOTHR_QUEUE_MODEL_MPSC);
		fstrm_iothr_options_set_input_queue_size(options, QUEUE_FRAMES);
		writer = to->any.sa_family == AF_UNIX ? unix_writer(to, frames)
						      : tcp_writer(to, frames);
	}
	if (writer)
		thread = fstrm_iothr_init(options, &writer);
	if (writer)
		fstrm_writer_destroy(&writer);
	fstrm_iothr_options_destroy(&options);
	fstrm_writer_options_destroy(&frames);
	return thread;
}

int dnstap_new(const struct dnstap_conf *conf, struct dnstap **ret_tap)
{
	struct dnstap *tap = OBJ_NEW(struct dnstap, DNSTAP_KIND);

	if (!tap)
		return err_new(-ENOMEM);
	tap->what = conf->messages;
	tap->one_in = conf->one_in;
	if (conf->identity) {
		tap->identity_len = MIN(strlen(conf->identity), (size_t)MAX_IDENTITY);
		memcpy(tap->identity, conf->identity, tap->identity_len);
	}
	tap->thread = start_fstrm_thread(&conf->listener);
	if (!tap->thread) {
		OBJ_FREE(tap);
		return err_new(-ENOMEM);
	}
	tap->queue = fstrm_iothr_get_input_queue(tap->thread);
	*ret_tap = tap;
	return 0;
}

static struct {
	pthread_mutex_t lock;
	pthread_cond_t changed;
	unsigned n; /* taps that are still closing */
} closing = { PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0 };

static void count_closing(int by)
{
	pthread_mutex_lock(&closing.lock);
	closing.n += (unsigned)by;
	pthread_cond_broadcast(&closing.changed);
	pthread_mutex_unlock(&closing.lock);
}

/* Runs on its own thread: libfstrm joins its sender, which may be waiting for the collector. */
static void *close_tap(void *arg)
{
	struct dnstap *tap = arg;

	fstrm_iothr_destroy(&tap->thread);
	OBJ_FREE(tap);
	count_closing(-1);
	return NULL;
}

void dnstap_free(struct dnstap *tap)
{
	pthread_t thread;

	if (!tap)
		return;
	MUST(tap->kind == DNSTAP_KIND);
	count_closing(1);
	if (thread_create("dnstap-close", close_tap, tap, &thread) == 0)
		pthread_detach(thread);
	else
		close_tap(tap);
}

void dnstap_wait_closed(int64_t max_ms)
{
	struct timespec until;
	int r = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += max_ms / 1000;
	pthread_mutex_lock(&closing.lock);
	while (closing.n && r == 0)
		r = pthread_cond_clockwait(&closing.changed, &closing.lock, CLOCK_MONOTONIC,
					   &until);
	pthread_mutex_unlock(&closing.lock);
}

static ProtobufCBinaryData dnstap_bytes(struct span s)
{
	union {
		const uint8_t *in;
		uint8_t *out;
	} at = { .in = s.at }; /* protobuf-c has no const; packing only reads */

	return (ProtobufCBinaryData){ s.len, at.out };
}

static bool submit_frame(struct dnstap *tap, Dnstap__Message *message)
{
	Dnstap__Dnstap frame = DNSTAP__DNSTAP__INIT;

	frame.type = DNSTAP__DNSTAP__TYPE__MESSAGE;
	frame.message = message;
	frame.has_identity = tap->identity_len > 0;
	frame.identity = dnstap_bytes(span_of(tap->identity, tap->identity_len));
	size_t len = dnstap__dnstap__get_packed_size(&frame);
	uint8_t *packed = malloc(len);
	if (!packed)
		return false;
	dnstap__dnstap__pack(&frame, packed);
	if (fstrm_iothr_submit(tap->thread, tap->queue, packed, len, fstrm_free_wrapper, NULL) ==
	    fstrm_res_success)
		return true;
	free(packed);
	return false;
}

static void set_query_source(Dnstap__Message *message, const struct addr *from,
			     enum dnstap_transport transport)
{
	static const Dnstap__SocketProtocol protocols[] = {
		[DNSTAP_UDP] = DNSTAP__SOCKET_PROTOCOL__UDP,
		[DNSTAP_TCP] = DNSTAP__SOCKET_PROTOCOL__TCP,
		[DNSTAP_TLS] = DNSTAP__SOCKET_PROTOCOL__DOT,
	};
	struct span ip = addr_ip(from);

	message->has_socket_family = message->has_socket_protocol = true;
	message->socket_family =
		ip.len == 4 ? DNSTAP__SOCKET_FAMILY__INET : DNSTAP__SOCKET_FAMILY__INET6;
	message->socket_protocol = protocols[transport];
	message->has_query_address = message->has_query_port = true;
	message->query_address = dnstap_bytes(ip);
	message->query_port = addr_port(from);
}

bool dnstap_log(struct dnstap *tap, const struct addr *from, enum dnstap_transport transport,
		struct span query, struct span answer)
{
	Dnstap__Message message = DNSTAP__MESSAGE__INIT;
	struct timespec now;
	bool is_sent = true;

	if (atomic_fetch_add_explicit(&tap->n_seen, 1, memory_order_relaxed) % tap->one_in)
		return true;
	clock_gettime(CLOCK_REALTIME, &now);
	set_query_source(&message, from, transport);
	message.has_query_time_sec = message.has_query_time_nsec = true;
	message.query_time_sec = (uint64_t)now.tv_sec;
	message.query_time_nsec = (uint32_t)now.tv_nsec;
	if (tap->what & DNSTAP_QUERIES) {
		message.type = DNSTAP__MESSAGE__TYPE__AUTH_QUERY;
		message.has_query_message = true;
		message.query_message = dnstap_bytes(query);
		is_sent = submit_frame(tap, &message);
	}
	if (tap->what & DNSTAP_ANSWERS && answer.len) {
		message.type = DNSTAP__MESSAGE__TYPE__AUTH_RESPONSE;
		message.has_query_message = false;
		message.has_response_message = true;
		message.response_message = dnstap_bytes(answer);
		message.has_response_time_sec = message.has_response_time_nsec = true;
		message.response_time_sec = message.query_time_sec;
		message.response_time_nsec = message.query_time_nsec;
		is_sent &= submit_frame(tap, &message);
	}
	return is_sent;
}
