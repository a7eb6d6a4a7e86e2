/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_backup: a relayed response is small, so one request takes a snapshot of a file or of a
 * zone's dynamic records, and further requests read it in parts.
 */
#include "gtm/control/admin_backup.h"

#include <stdio.h>

#include "cluster/identity/key_file_format.h"
#include "cluster/rpc/secret_transfer.h"
#include "core/base/error.h"
#include "core/state/saved_state.h"
#include "gtm/update/dynamic_journal.h"

enum { MAX_SNAPSHOTS = 4, SNAPSHOT_MAX_BYTES = 1 << 30, SNAPSHOT_ID_BYTES = 8 };

/* A snapshot lasts until its last part is read, or until later ones displace it. */
static struct backup_snapshot {
	char id[2 * SNAPSHOT_ID_BYTES + 1];
	struct buf bytes;
} snapshots[MAX_SNAPSHOTS];
static size_t n_displaced;

struct snapshot_call {
	const struct daemon *daemon;
	struct admin_deferred *deferred;
	char name[SMALL_FILE_PATH_MAX]; /* relative to a joined GTM's state directory */
	struct buf bytes;
	int r;
};

static struct backup_snapshot *find_backup_snapshot(const char *id)
{
	for (size_t i = 0; id && i < MAX_SNAPSHOTS; i++) {
		if (strcmp(snapshots[i].id, id) == 0)
			return &snapshots[i];
	}
	return NULL;
}

static void reply_with_snapshot(struct admin_request *request, void *arg)
{
	struct snapshot_call *call = arg;
	struct backup_snapshot *snapshot = find_backup_snapshot("");
	uint8_t id[SNAPSHOT_ID_BYTES];
	int r = call->r < 0 ? call->r : crypto_random(id, sizeof(id));

	request->skips_audit = true; /* reading the snapshot is audited */
	if (r < 0) {
		admin_failf(request, 500, "cannot read %s: %.64s", call->name, err_text(r));
	} else if (call->bytes.len == 0) {
		admin_reply_json(request, json_pack("{s:i}", "size", 0));
	} else {
		snapshot = snapshot ? snapshot : &snapshots[n_displaced++ % MAX_SNAPSHOTS];
		secret_buf_fini(&snapshot->bytes);
		hex_write(span_of(id, sizeof(id)), snapshot->id);
		snapshot->bytes = call->bytes;
		buf_init(&call->bytes, 1);
		admin_reply_json(request,
				 json_pack("{s:s, s:s, s:I}", "id", snapshot->id, "name",
					   call->name, "size", (json_int_t)snapshot->bytes.len));
	}
}

/* From memory, because the journal on disk may be damaged or deleted. */
static void snapshot_dynamic_records(const struct zone *zone, const struct dynamic_zone *dynamic,
				     void *arg)
{
	struct snapshot_call *call = arg;
	struct dynamic_frames frames;
	uint64_t salt;

	(void)zone;
	snprintf(call->name, sizeof(call->name), "updates%s",
		 strrchr(dynamic_journal_path(dynamic->store->journal), '/'));
	call->r = crypto_random(&salt, sizeof(salt));
	if (call->r == 0)
		call->r = dynamic_frames_write_file(&frames, dynamic->store->records, salt,
						    &call->bytes);
}

static void on_records_snapshot(const struct replica_result *result, void *arg)
{
	struct snapshot_call *call = arg;

	(void)result;
	if (call->daemon->admin) /* otherwise a binary upgrade has ended the request */
		admin_complete(call->deferred, reply_with_snapshot, call);
	buf_fini(&call->bytes);
	free(call);
}

static void snapshot_zone(struct admin_request *request, struct backup_routes *routes,
			  const char *zone)
{
	uint8_t wire[ZONE_MAX_NAME];
	struct replica *replica =
		replica_find(routes->replicas, span_of(wire, zone_name_from_text(zone, wire)));
	struct snapshot_call *call = replica ? malloc(sizeof(*call)) : NULL;
	struct admin_deferred *deferred = call ? admin_defer(request) : NULL;

	if (!deferred) {
		free(call);
		admin_fail(request, replica ? 500 : 409,
			   replica ? "out of memory" : "this GTM has no such dynamic zone");
		return;
	}
	*call = (struct snapshot_call){ routes->daemon, deferred, "the dynamic records",
					.r = -EAGAIN };
	buf_init(&call->bytes, SNAPSHOT_MAX_BYTES);
	replica_dispatch_read(replica, snapshot_dynamic_records,
			      &(struct replica_caller){ "backup", on_records_snapshot, call });
}

static bool find_backup_file(const struct daemon *daemon, const char *name, char *ret_path)
{
	static const char *const names[] = {
#define X(file) file,
#include "daemon/feature/backup_files.def"
#undef X
	};

	for (size_t i = 0; name && daemon->conf.cluster && i < ARRAY_LEN(names); i++) {
		const char *slash = strchr(names[i], '/');

		if (strcmp(name, names[i]) == 0)
			return saved_path(slash ? SAVED_IN_IDENTITY : SAVED_IN_STATE_OR_IDENTITY,
					  slash ? slash + 1 : name, ret_path) == 0;
	}
	return false;
}

static void serve_backup_snapshot(struct admin_request *request, void *arg)
{
	struct backup_routes *routes = arg;
	const char *zone = admin_query(request, "zone"), *file = admin_query(request, "file");
	struct snapshot_call call = { .r = 0 };
	char path[SMALL_FILE_PATH_MAX];

	if (zone) {
		snapshot_zone(request, routes, zone);
	} else if (!find_backup_file(routes->daemon, file, path)) {
		admin_fail(request, 400, "expected a `zone`, or a `file` that backups contain");
	} else {
		snprintf(call.name, sizeof(call.name), "%s", file);
		buf_init(&call.bytes, SNAPSHOT_MAX_BYTES);
		call.r = state_file_load(&state_plain, path, &call.bytes);
		call.r = call.r == -ENOENT ? 0 : call.r;
		reply_with_snapshot(request, &call);
		secret_buf_fini(&call.bytes);
	}
}

static void serve_backup_data(struct admin_request *request, void *arg)
{
	struct backup_snapshot *snapshot = find_backup_snapshot(admin_query(request, "id"));
	uint64_t offset;

	(void)arg;
	if (!secret_transfer_accept(request, &(struct secret_audience){ .roles = 0 }))
		return;
	if (!snapshot || !snapshot->id[0] ||
	    !span_to_u64(span_str(admin_query(request, "offset")), snapshot->bytes.len, &offset)) {
		admin_fail(request, 409, "the snapshot is gone; run the backup again");
		return;
	}
	struct span rest = span_from(buf_span(&snapshot->bytes), offset);
	secret_transfer_reply(request, span_first(rest, SECRET_TRANSFER_MAX_BYTES));
	if (rest.len <= SECRET_TRANSFER_MAX_BYTES) {
		secret_buf_fini(&snapshot->bytes);
		*snapshot = (struct backup_snapshot){ .id = "" };
	}
}

void admin_backup_add_routes(struct admin *admin, struct backup_routes *routes)
{
	admin_route_add(admin, "/backup/snapshot", ADMIN_POST, serve_backup_snapshot, routes,
			"?file=NAME or ?zone=ZONE: takes a snapshot for a backup");
	admin_route_add(admin, "/backup/data", ADMIN_POST, serve_backup_data, NULL,
			"?id=&offset=: a part of that snapshot, encrypted");
}
