/* SPDX-License-Identifier: Apache-2.0
 *
 * dot_certificate: a configuration is immutable, so its context without a certificate passes each
 * handshake on to the repaired one. A reload would also apply unrelated edits.
 */
#include "gtm/conf/dot_certificate.h"

#include "core/base/error.h"
#include "core/log/log.h"
#include "core/tls/skipped_certs.h"

enum { TLS_1_2 = 0x0303, TLS_1_3 = 0x0304, ERROR_TEXT = 256 };

static int dot_context_new(const struct gtm_config *config, struct tls_context **ret_tls,
			   char *reterr)
{
	const struct tls_server_conf conf = {
		.certificate_file = config->gtm->dns.tls.certificate,
		.key_file = config->gtm->dns.tls.key,
		.min_version = TLS_1_2,
		.max_version = TLS_1_3,
	};

	return err_pass(skipped_certs_server_new(SKIPPED_BY_DOT, &conf, ret_tls, reterr));
}

int dot_certificate_load(struct gtm_config *config)
{
	const char *const *certificate = &config->gtm->dns.tls.certificate;
	char text[ERROR_TEXT];
	int r = *certificate ? dot_context_new(config, &config->tls, text) : 0;

	if (r == 0 || r == -ENOMEM)
		return err_pass(r);
	conf_error(config->conf, certificate, "%s", text);
	return 0;
}

static bool dot_is_skipped(const struct gtm_config *config)
{
	return config->tls && tls_server_count(config->tls) == 0;
}

static struct tls_context *on_dot_handshake(struct span name, void *arg)
{
	(void)name;
	return ((struct dot_retry *)arg)->repaired;
}

static void dot_retry_later(struct dot_retry *retry)
{
	loop_timer_set(&retry->timer, mono_add_ms(loop_now(retry->loop), SKIPPED_CERTS_RETRY_MS));
}

static void on_dot_retry(void *arg)
{
	struct dot_retry *retry = arg;
	struct tls_context *tls = NULL;
	char text[ERROR_TEXT];

	skipped_certs_clear(SKIPPED_BY_DOT);
	if (!dot_is_skipped(*retry->running)) /* after a reload */
		return;
	if (dot_context_new(*retry->running, &tls, text) < 0) {
		skipped_certs_add(SKIPPED_BY_DOT, text);
		dot_retry_later(retry);
		return;
	}
	retry->repaired = tls;
	LOG_INFO("certificates.loaded", kv_uint("parsed", 1));
}

void dot_certificate_retry_start(struct dot_retry *retry, struct loop *loop,
				 struct gtm_config *const *running)
{
	if (!dot_is_skipped(*running))
		return;
	retry->loop = loop;
	retry->running = running;
	tls_server_set_sni((*running)->tls, on_dot_handshake, retry);
	loop_timer_init(&retry->timer, loop, on_dot_retry, retry);
	dot_retry_later(retry);
}

void dot_certificate_retry_stop(struct dot_retry *retry)
{
	loop_timer_stop(&retry->timer);
	tls_unref(retry->repaired);
}
