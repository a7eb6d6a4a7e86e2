/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_list_format: a list is encoded and signed in the same way as a certificate. Further
 * lists follow in a field of the first.
 */
#include "cluster/identity/eviction_list_format.h"

#include "cluster/identity/identity.h"
#include "cluster/identity/pb_decode.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_file.h"
#include "proto/cluster.pb-c.h"

enum {
	LIST_OVERHEAD_BYTES = CRYPTO_SIGNATURE_BYTES + 16,
	SHORT_BODY_BYTES = EVICTIONS_SHORT_BYTES - LIST_OVERHEAD_BYTES,
	/* Release 0.4.0 adds a short list to a long one, and both must fit a fact. */
	MAX_BODY_BYTES = EVICTIONS_GOSSIP_BYTES - EVICTIONS_SHORT_BYTES - LIST_OVERHEAD_BYTES,
};

bool evictions_has(const struct evictions *evictions, const struct member_id *id)
{
	return member_ids_contain(evictions_ids(evictions), id);
}

bool evictions_has_retired(const struct evictions *evictions, const struct member_id *id)
{
	const struct retirement retirement = evictions_retirement(evictions);

	return retirement_find(&retirement, id) != NULL;
}

bool evictions_bar_issuer(const struct evictions *evictions, const struct member_id *issuer)
{
	return evictions_has(evictions, issuer) || evictions_has_retired(evictions, issuer);
}

bool certificate_is_evicted(const struct certificate *certificate, struct span evicted)
{
	return member_ids_contain(evicted, &certificate->id) ||
	       (certificate->has_issuer && member_ids_contain(evicted, &certificate->issuer));
}

bool evictions_reject(const struct evictions *evictions, const struct certificate *certificate)
{
	const struct retirement retirement = evictions_retirement(evictions);

	return certificate_is_evicted(certificate, evictions_ids(evictions)) ||
	       (certificate->has_issuer &&
		retirement_rejects(&retirement, &certificate->issuer, certificate->mark));
}

bool evictions_view_rejects(const struct view *view, const struct certificate *certificate)
{
	return certificate_is_evicted(certificate, view->eviction_list) ||
	       (certificate->has_issuer &&
		retirement_rejects(&view->retirement, &certificate->issuer, certificate->mark));
}

/* ---- the union ---- */

static bool add_distinct_id(struct member_id *ids, size_t *n, size_t max,
			    const struct member_id *id)
{
	if (member_ids_contain(span_of(ids, *n * MEMBER_ID_BYTES), id))
		return true;
	if (*n == max)
		return false;
	ids[(*n)++] = *id;
	return true;
}

bool evictions_add(struct evictions *draft, const struct member_id *id)
{
	return add_distinct_id(draft->ids, &draft->n, ARRAY_LEN(draft->ids), id);
}

bool evictions_add_issuer(struct evictions *draft, const struct member_id *id)
{
	return add_distinct_id(draft->issuers, &draft->n_issuers, ARRAY_LEN(draft->issuers), id);
}

bool evictions_retire(struct evictions *draft, const struct member_id *id, int64_t wall_s)
{
	const uint64_t at_s = htobe64((uint64_t)wall_s);
	size_t i = 0;

	while (i < draft->n_retired && !member_id_equal(&draft->retired[i].id, id))
		i++;
	if (i == ARRAY_LEN(draft->retired))
		return false;
	if (i == draft->n_retired || wall_s < retirement_time_s(&draft->retired[i]))
		memcpy(draft->retired[i].at_s, &at_s, sizeof(at_s));
	draft->retired[i].id = *id;
	draft->n_retired = MAX(draft->n_retired, i + 1);
	return true;
}

bool evictions_keep(struct evictions *draft, struct kept_mark mark)
{
	const struct retirement retirement = evictions_retirement(draft);
	size_t i = draft->n_kept;

	if (retirement_keeps(&retirement, mark))
		return true;
	if (i == ARRAY_LEN(draft->kept))
		return false;
	for (; i > 0 && memcmp(&draft->kept[i - 1], &mark, sizeof(mark)) > 0; i--)
		draft->kept[i] = draft->kept[i - 1];
	draft->kept[i] = mark;
	draft->n_kept++;
	return true;
}

static bool add_list_body(struct evictions *to, const Meridian__EvictionsBody *body)
{
	const struct member_id *ids = (void *)body->members.data,
			       *issuers = (void *)body->issuers.data;
	const struct retired_key *retired = (void *)body->retired.data;
	const struct kept_mark *kept = (void *)body->kept.data;
	bool fits = true;

	to->number = MAX(to->number, body->number);
	for (size_t i = 0; i < body->members.len / sizeof(*ids); i++)
		fits &= evictions_add(to, &ids[i]);
	for (size_t i = 0; i < body->issuers.len / sizeof(*issuers); i++)
		fits &= evictions_add_issuer(to, &issuers[i]);
	for (size_t i = 0; i < body->retired.len / sizeof(*retired); i++)
		fits &= evictions_retire(to, &retired[i].id, retirement_time_s(&retired[i]));
	for (size_t i = 0; i < body->kept.len / sizeof(*kept); i++)
		fits &= evictions_keep(to, kept[i]);
	return fits;
}

/* ---- merging ---- */

struct signed_list {
	Meridian__EvictionList wire;
	const Meridian__EvictionsBody *body;
};

struct list_merge {
	struct pb_decoder decoder; /* holds all the lists */
	struct signed_list lists[2 * EVICTIONS_MAX_LISTS];
	size_t n;
	struct evictions result;
};

static void add_evictions_signing_input(struct buf *input, struct span body)
{
	buf_init(input, EVICTIONS_MAX_BYTES);
	buf_add_str(input, "meridian evictions 1");
	buf_add(input, body);
}

static bool list_includes(const Meridian__EvictionsBody *newer,
			  const Meridian__EvictionsBody *older)
{
	const struct retirement retirement = { .keys = pb_span(&newer->retired) };
	const struct member_id *ids = (void *)older->members.data;
	const struct retired_key *retired = (void *)older->retired.data;
	bool includes = newer->number > older->number;

	for (size_t i = 0; includes && i < older->members.len / sizeof(*ids); i++)
		includes = member_ids_contain(pb_span(&newer->members), &ids[i]);
	for (size_t i = 0; includes && i < older->retired.len / sizeof(*retired); i++)
		includes = retirement_find(&retirement, &retired[i].id) != NULL;
	return includes;
}

/* `ca` NULL: the list is trusted. False: it is invalid. */
static bool merge_one_list(struct list_merge *merge, const struct verify_key *ca,
			   ProtobufCBinaryData bytes, ProtobufCBinaryData signature)
{
	struct signed_list list = { MERIDIAN__EVICTION_LIST__INIT, NULL };
	CLEANUP(buf_fini) struct buf input;
	size_t n = 0;

	add_evictions_signing_input(&input, pb_span(&bytes));
	if (input.failed || bytes.len == 0 || signature.len != CRYPTO_SIGNATURE_BYTES ||
	    (ca && !crypto_verify(ca, buf_span(&input), pb_span(&signature))))
		return false;
	list.wire.body = bytes;
	list.wire.signature = signature;
	list.body =
		meridian__evictions_body__unpack(&merge->decoder.allocator, bytes.len, bytes.data);
	if (!list.body || list.body->members.len % MEMBER_ID_BYTES != 0)
		return false;
	for (size_t i = 0; i < merge->n; i++) {
		if (span_eq(pb_span(&merge->lists[i].wire.body), pb_span(&bytes)) ||
		    list_includes(merge->lists[i].body, list.body))
			return true;
	}
	for (size_t i = 0; i < merge->n; i++) {
		if (!list_includes(list.body, merge->lists[i].body))
			merge->lists[n++] = merge->lists[i];
	}
	MUST(n < ARRAY_LEN(merge->lists));
	merge->lists[n] = list;
	merge->n = n + 1;
	return true;
}

static bool merge_encoded_lists(struct list_merge *merge, const struct verify_key *ca,
				struct span bytes)
{
	const Meridian__Evictions *all =
		meridian__evictions__unpack(&merge->decoder.allocator, bytes.len, bytes.at);
	bool is_valid = all && all->n_more < EVICTIONS_MAX_LISTS &&
			merge_one_list(merge, ca, all->body, all->signature);

	for (size_t i = 0; is_valid && i < all->n_more; i++)
		is_valid = merge_one_list(merge, ca, all->more[i]->body, all->more[i]->signature);
	return is_valid;
}

/* Members confirm lists by comparing bytes, so all releases must use this order. */
static int compare_signed_lists(const void *a, const void *b)
{
	const struct signed_list *x = a, *y = b;
	int order = (x->wire.body.len > SHORT_BODY_BYTES) - (y->wire.body.len > SHORT_BODY_BYTES);

	if (order == 0)
		order = (x->body->number < y->body->number) - (x->body->number > y->body->number);
	return order
		       ?: memcmp(x->wire.signature.data, y->wire.signature.data,
				 CRYPTO_SIGNATURE_BYTES);
}

static bool encode_merged_lists(struct list_merge *merge)
{
	Meridian__EvictionList *lists[ARRAY_LEN(merge->lists)];
	Meridian__Evictions all = MERIDIAN__EVICTIONS__INIT;
	struct evictions *result = &merge->result;
	bool fits = merge->n <= EVICTIONS_MAX_LISTS;

	qsort(merge->lists, merge->n, sizeof(merge->lists[0]), compare_signed_lists);
	for (size_t i = 0; i < merge->n; i++) {
		lists[i] = &merge->lists[i].wire;
		fits &= add_list_body(result, merge->lists[i].body);
	}
	all.body = merge->lists[0].wire.body;
	all.signature = merge->lists[0].wire.signature;
	all.more = lists + 1;
	all.n_more = merge->n - 1;
	result->n_lists = merge->n;
	result->len = pb_pack(&all.base, result->bytes, sizeof(result->bytes));
	return fits && result->len > 0;
}

int evictions_merge(struct evictions *evictions, const struct verify_key *ca, struct span bytes)
{
	CLEANUP(free_drop) struct list_merge *merge = calloc(1, sizeof(*merge));
	int outcome = EVICTIONS_CHANGED;

	if (!merge)
		return err_new(-ENOMEM);
	pb_decoder_init(&merge->decoder, EVICTIONS_MAX_BYTES);
	if (evictions->len > 0 && !merge_encoded_lists(merge, NULL, evictions_bytes(evictions)))
		outcome = err_new(-ENOMEM);
	else if (bytes.len == 0 || bytes.len > EVICTIONS_MAX_BYTES ||
		 !merge_encoded_lists(merge, ca, bytes))
		outcome = EVICTIONS_INVALID;
	else if (!encode_merged_lists(merge))
		outcome = EVICTIONS_FULL;
	else if (span_eq(evictions_bytes(&merge->result), evictions_bytes(evictions)))
		outcome = EVICTIONS_KNOWN;
	else
		*evictions = merge->result;
	pb_decoder_fini(&merge->decoder);
	return outcome;
}

bool evictions_read(const struct verify_key *ca, struct span bytes, uint64_t known,
		    struct evictions *ret_evictions)
{
	memset(ret_evictions, 0, sizeof(*ret_evictions));
	return evictions_merge(ret_evictions, ca, bytes) == EVICTIONS_CHANGED &&
	       ret_evictions->number > known;
}

static int load_evictions_file(struct evictions *evictions,
			       const uint8_t ca_public[CRYPTO_KEY_BYTES], const char *dir,
			       const char *name)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf bytes;
	struct verify_key *ca = NULL;

	buf_init(&bytes, EVICTIONS_MAX_BYTES);
	int r = small_file_path(dir, name, path);
	if (r == 0)
		r = state_file_load(&state_plain, path, &bytes);
	if (r == 0)
		r = verify_key_new(ca_public, &ca);
	if (r == 0)
		r = evictions_merge(evictions, ca, buf_span(&bytes));
	verify_key_free(ca);
	if (r > EVICTIONS_CHANGED)
		return err_new(-EINVAL);
	return r >= 0 || r == -ENOENT ? 0 : err_pass(r);
}

int evictions_load(struct evictions *evictions, const uint8_t ca_public[CRYPTO_KEY_BYTES],
		   const char *dir)
{
	int r = load_evictions_file(evictions, ca_public, dir, IDENTITY_EVICTIONS_FILE);
	int r_long = load_evictions_file(evictions, ca_public, dir, EVICTIONS_LONG_FILE);

	return err_pass(r < 0 ? r : r_long);
}

/* ---- signing ---- */

static int merge_new_list(struct evictions *evictions, const Meridian__EvictionsBody *body,
			  const struct sign_key *ca)
{
	Meridian__Evictions outer = MERIDIAN__EVICTIONS__INIT;
	uint8_t packed[MAX_BODY_BYTES], signature[CRYPTO_SIGNATURE_BYTES];
	const struct span bytes = span_of(packed, pb_pack(&body->base, packed, sizeof(packed)));
	CLEANUP(buf_fini) struct buf scratch;

	add_evictions_signing_input(&scratch, bytes);
	if (bytes.len == 0 || body->members.len / MEMBER_ID_BYTES > EVICTIONS_MAX)
		return err_new(-ENOSPC);
	int r = scratch.failed ? err_new(-ENOMEM) : crypto_sign(ca, buf_span(&scratch), signature);
	outer.body = pb_borrow(bytes);
	outer.signature = pb_borrow(span_of(signature, sizeof(signature)));
	buf_reset(&scratch);
	if (r == 0)
		r = pb_pack_into(&outer.base, &scratch);
	if (r == 0)
		r = evictions_merge(evictions, NULL, buf_span(&scratch));
	return r > EVICTIONS_CHANGED ? err_new(-ENOSPC) : err_pass(MIN(r, 0));
}

int evictions_sign(struct evictions *evictions, const struct evictions *draft,
		   const struct sign_key *ca)
{
	const struct retirement retirement = evictions_retirement(draft);
	Meridian__EvictionsBody body = MERIDIAN__EVICTIONS_BODY__INIT;

	body.number = evictions->number + 1;
	body.members = pb_borrow(evictions_ids(draft));
	body.retired = pb_borrow(retirement.keys);
	body.kept = pb_borrow(retirement.kept);
	body.issuers = pb_borrow(span_of(draft->issuers, draft->n_issuers * MEMBER_ID_BYTES));
	body.has_retired = body.has_kept = body.has_issuers = draft->n_retired > 0;
	return err_pass(merge_new_list(evictions, &body, ca));
}
