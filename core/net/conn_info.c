/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_info: connection information from stored values, and the attachment of a connection.
 */
#include "core/net/conn_info.h"

#include "core/base/obj.h"

static const struct conn_info_ops fixed_ops;

static const struct conn_info_fixed *fixed_of(const struct conn_info *info)
{
	MUST(info->ops == &fixed_ops);
	return (const struct conn_info_fixed *)info;
}

static struct addr fixed_remote_addr(const struct conn_info *info)
{
	return fixed_of(info)->remote;
}

static const struct addr *fixed_local_addr(const struct conn_info *info)
{
	return &fixed_of(info)->local;
}

static const char *fixed_tls_version(const struct conn_info *info)
{
	return fixed_of(info)->tls_version;
}

static const char *fixed_tls_cipher(const struct conn_info *info)
{
	return fixed_of(info)->tls_cipher;
}

static struct span fixed_server_name(const struct conn_info *info)
{
	return fixed_of(info)->server_name;
}

static bool fixed_peer_cert(const struct conn_info *info, struct arena *arena,
			    struct tls_peer *ret_peer)
{
	(void)arena;
	*ret_peer = fixed_of(info)->peer;
	return ret_peer->fingerprint.len > 0;
}

static const struct conn_info_ops fixed_ops = {
	.remote_addr = fixed_remote_addr,
	.local_addr = fixed_local_addr,
	.tls_version = fixed_tls_version,
	.tls_cipher = fixed_tls_cipher,
	.server_name = fixed_server_name,
	.peer_cert = fixed_peer_cert,
};

void conn_info_fixed_init(struct conn_info_fixed *fixed)
{
	MUST(fixed->tls_version && fixed->tls_cipher && !fixed->info.attachment);
	fixed->info.ops = &fixed_ops;
	fixed->info.is_tls = fixed->tls_version[0] != '\0';
}

void conn_info_copy(const struct conn_info *info, struct arena *arena,
		    struct conn_info_fixed *ret_fixed)
{
	*ret_fixed = (struct conn_info_fixed){
		.remote = conn_info_remote_addr(info),
		.local = *conn_info_local_addr(info),
		.tls_version = conn_info_tls_version(info),
		.tls_cipher = conn_info_tls_cipher(info),
		.server_name = conn_info_server_name(info),
	};
	(void)conn_info_peer_cert(info, arena, &ret_fixed->peer);
	conn_info_fixed_init(ret_fixed);
}

void conn_info_attach(struct conn_info *info, struct conn_attachment *attachment)
{
	/* Nothing would release an attachment of a closed or fixed conn_info. */
	MUST(info->ops && info->ops != &fixed_ops && !info->attachment && attachment->on_closed);
	info->attachment = attachment;
}

void conn_info_close(struct conn_info *info)
{
	struct conn_attachment *attachment = TAKE(info->attachment);

	if (attachment)
		attachment->on_closed(attachment);
	info->ops = NULL;
}
