/* SPDX-License-Identifier: Apache-2.0
 *
 * service_pages: every report within the limits fits its pages and can be read back.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/service_codec.h"
#include "core/base/rng.h"

static struct view_service services[SERVICE_REPORT_MAX_SERVICES + 1];
static char names[ARRAY_LEN(services)][SERVICE_REPORT_MAX_NAME_BYTES + 2];

/* Random names and numbers, which compress badly. */
static void make_services(size_t from, size_t to, size_t name_bytes)
{
	struct rng rng;

	rng_seed(&rng, from);
	for (size_t i = from; i < to; i++) {
		for (size_t k = 0; k < name_bytes; k++)
			names[i][k] = (char)('!' + rng_below(&rng, '~' - '!'));
		names[i][name_bytes] = '\0';
		services[i] = (struct view_service){
			.name = names[i],
			.health = (enum health_state)(i % (HEALTH_DOWN + 1)),
			.n_origins = UINT16_MAX,
			.n_origins_up = (uint16_t)rng_u64(&rng),
			.capacity_rps = (uint32_t)rng_u64(&rng),
		};
	}
}

/* Delivers the pages `from` to `to` - 1 of a report of `n` services. */
static void deliver(struct facts *facts, size_t n, unsigned from, unsigned to)
{
	static uint64_t version;
	struct service_pages pages;
	struct fact *fact;

	assert_int_equal(service_pages_pack(services, n, &pages), 0);
	for (unsigned i = from; i < MIN(to, pages.n); i++) {
		const struct swim_fact said = { .key = FACT_SERVICES + i,
						.generation = 1,
						.version = ++version,
						.bytes = buf_span(&pages.pages[i]) };

		assert_int_equal(facts_put(facts, &said, &fact), FACTS_NEW);
	}
	service_pages_fini(&pages);
}

/* Release 0.1.0 decodes each page with fact_unpack_services(). */
static void assert_plain_rows(struct pb_decoder *door, const struct facts *facts, struct view *view,
			      size_t n)
{
	struct view_service rows[FACT_PAGE_SERVICES];
	size_t n_read = 0, n_rows;

	for (size_t i = 0; i < facts->n; i++) {
		assert_true(fact_unpack_services(door, facts->all[i]->record.bytes, view, rows,
						 &n_rows));
		for (size_t k = 0; k < n_rows; k++)
			assert_string_equal(rows[k].name, services[n_read++].name);
	}
	assert_int_equal(n_read, MIN(n, (size_t)FACT_MAX_SERVICES));
}

static void assert_round_trip(size_t n)
{
	struct facts facts = { 0 };
	struct view *view = view_new(1);
	struct pb_decoder door;

	pb_decoder_init(&door, SWIM_MAX_FACT_BYTES);
	deliver(&facts, n, 0, FACT_MAX_PAGES);
	assert_true(service_pages_are_complete(&facts));
	assert_true(service_pages_unpack(&door, &facts, view, view->members));
	assert_int_equal(view->members->n_services, n);
	for (size_t i = 0; i < n; i++) {
		const struct view_service *row = view_service_by_name(view->members, names[i]);

		assert_true(row && row->health == services[i].health &&
			    row->capacity_rps == services[i].capacity_rps);
	}
	assert_plain_rows(&door, &facts, view, n);
	pb_decoder_fini(&door);
	view_unref(view);
	facts_fini(&facts);
}

static void assert_refused(size_t n, int error)
{
	struct service_pages pages;

	assert_int_equal(service_pages_pack(services, n, &pages), error);
	service_pages_fini(&pages);
}

static void reports_up_to_the_service_limit_are_read_back(void **state)
{
	static const size_t sizes[] = { 0, 1, 48, 49, 768, 769, SERVICE_REPORT_MAX_SERVICES };

	(void)state;
	make_services(0, ARRAY_LEN(services), 25);
	for (size_t i = 0; i < ARRAY_LEN(sizes); i++)
		assert_round_trip(sizes[i]);
	assert_refused(SERVICE_REPORT_MAX_SERVICES + 1, -E2BIG);
}

static void reports_up_to_the_byte_limit_are_read_back(void **state)
{
	size_t n = SERVICE_REPORT_MAX_BYTES /
		   (SERVICE_REPORT_ROW_BYTES + SERVICE_REPORT_MAX_NAME_BYTES);

	(void)state;
	make_services(0, n + 1, SERVICE_REPORT_MAX_NAME_BYTES);
	assert_round_trip(n);
	assert_refused(n + 1, -E2BIG);
	make_services(0, 1, SERVICE_REPORT_MAX_NAME_BYTES + 1);
	assert_refused(1, -EINVAL);
}

static void a_report_is_incomplete_until_its_last_page_arrives(void **state)
{
	struct facts facts = { 0 };

	(void)state;
	make_services(0, 100, 10);
	assert_false(service_pages_are_complete(&facts));
	deliver(&facts, 99, 0, 2);
	assert_false(service_pages_are_complete(&facts));
	deliver(&facts, 99, 2, 3);
	assert_true(service_pages_are_complete(&facts));

	services[0].health = HEALTH_DOWN; /* the same services: pages may be mixed */
	deliver(&facts, 99, 0, 1);
	assert_true(service_pages_are_complete(&facts));
	deliver(&facts, 100, 1, 3);
	assert_false(service_pages_are_complete(&facts));
	deliver(&facts, 100, 0, 1);
	assert_true(service_pages_are_complete(&facts));
	facts_fini(&facts);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reports_up_to_the_service_limit_are_read_back),
		cmocka_unit_test(reports_up_to_the_byte_limit_are_read_back),
		cmocka_unit_test(a_report_is_incomplete_until_its_last_page_arrives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
