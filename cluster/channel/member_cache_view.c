/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache_view: see the header. The file is a sequence of gossip messages, each preceded by
 * its length and each about one member. The messages of a member are adjacent.
 */
#include "cluster/channel/member_cache_view.h"

#include <time.h>

#include "cluster/codec/fact_codec.h"
#include "cluster/codec/swim_codec.h"
#include "cluster/identity/certificate.h"
#include "core/base/small_file.h"
#include "core/state/format_version.h"

enum { MAX_FILE_BYTES = 64 << 20, MAX_MEMBERS = 16384 };

struct reader {
	struct verify_key *authority; /* owned */
	struct door messages, facts;
	struct view *view;
	struct view_service services[CONTENT_MAX_SERVICES]; /* of the last member */
	size_t n_services;
};

static bool next_message(struct span *file, struct span *ret_message)
{
	uint32_t len;

	if (file->len < sizeof(len))
		return false;
	memcpy(&len, file->at, sizeof(len));
	if (len > file->len - sizeof(len))
		return false;
	*ret_message = span_of(file->at + sizeof(len), len);
	*file = span_from(*file, sizeof(len) + len);
	return true;
}

static int compare_services(const void *a, const void *b)
{
	return strcmp(((const struct view_service *)a)->name,
		      ((const struct view_service *)b)->name);
}

static void end_member(struct reader *reader)
{
	size_t n = reader->n_services;
	struct view_service *services = n ? view_services(reader->view, n) : NULL;

	reader->view->is_incomplete |= n == ARRAY_LEN(reader->services); /* it may have more */
	reader->n_services = 0;
	if (!services)
		return;
	struct view_member *member = &reader->view->members[reader->view->n_members - 1];

	memcpy(services, reader->services, n * sizeof(*services));
	qsort(services, n, sizeof(*services), compare_services);
	member->services = services;
	member->n_services = n;
}

/* The last member, or a new one after it. NULL: its certificate is invalid. */
static struct view_member *member_of(struct reader *reader, const struct swim_claim *claim)
{
	struct view *view = reader->view;
	struct certificate certificate;
	size_t n = view->n_members;

	if (n && member_id_equal(&view->members[n - 1].id, &claim->subject))
		return &view->members[n - 1];
	end_member(reader);
	if (certificate_check(reader->authority, claim->certificate, time(NULL), &certificate) !=
	    CERTIFICATE_OK)
		return NULL;
	view->members[n] = (struct view_member){ .id = claim->subject,
						 .name = view_str(view, certificate.name),
						 .region = view_str(view, certificate.region),
						 .roles = certificate.roles,
						 .remembered = true };
	if (!view->members[n].name || !view->members[n].region)
		return NULL;
	return &view->members[view->n_members++];
}

static void read_fact(struct reader *reader, struct view_member *member,
		      const struct swim_fact *fact)
{
	struct content_node node;
	size_t n;

	/* The summaries of large regions are not read. */
	reader->view->is_incomplete |= content_is_roster(fact->key) && fact->bytes.len;
	if (fact->key == CONTENT_NODE && content_unpack_node(&reader->facts, fact->bytes, &node)) {
		memcpy(member->addresses, node.addresses, sizeof(member->addresses));
		member->n_addresses = node.n_addresses;
		member->version = view_str(reader->view, node.version);
	}
	if (content_is_services(fact->key) &&
	    reader->n_services + CONTENT_PAGE_SERVICES <= ARRAY_LEN(reader->services) &&
	    content_unpack_services(&reader->facts, fact->bytes, reader->view,
				    reader->services + reader->n_services, &n))
		reader->n_services += n;
}

static void read_members(struct reader *reader, struct span file)
{
	struct swim_message message;
	struct span bytes;
	size_t max = 0;

	for (struct span rest = file; max < MAX_MEMBERS && next_message(&rest, &bytes);)
		max++;
	reader->view = view_new(max);
	if (!reader->view)
		return;
	reader->view->n_members = 0;
	for (size_t i = 0; i < max && next_message(&file, &bytes); i++) {
		if (wire_decode(&reader->messages, bytes, &message) != WIRE_OK ||
		    message.n_claims != 1)
			continue;
		struct view_member *member = member_of(reader, &message.claims[0]);

		for (size_t k = 0; member && k < message.n_facts; k++)
			read_fact(reader, member, &message.facts[k]);
	}
	end_member(reader);
}

static bool read_authority(const char *keyring_path, struct verify_key **ret_key)
{
	char error[KEYRING_ERROR_MAX];
	struct keyring keyring;
	bool is_read = keyring_load(keyring_path, &keyring, error) == 0 &&
		       verify_key_new(keyring.cluster_public, ret_key) == 0;

	crypto_wipe(&keyring, sizeof(keyring));
	return is_read;
}

struct view *remembered_view_read(const struct cluster_conf *conf)
{
	CLEANUP(free_drop) struct reader *reader = calloc(1, sizeof(*reader));
	CLEANUP(buf_fini) struct buf file;
	char path[SMALL_FILE_PATH_MAX];

	buf_init(&file, MAX_FILE_BYTES);
	if (!reader || small_file_path(conf->identity, "remembered", path) < 0 ||
	    small_file_check_plain(path) < 0 || format_read(&format_plain, path, &file) < 0 ||
	    !read_authority(conf->keyring, &reader->authority))
		return NULL;
	door_init(&reader->messages, SWIM_MAX_STREAM_BYTES);
	door_init(&reader->facts, CONTENT_MAX_BYTES);
	read_members(reader, buf_span(&file));
	door_fini(&reader->messages);
	door_fini(&reader->facts);
	verify_key_free(reader->authority);
	return reader->view;
}
