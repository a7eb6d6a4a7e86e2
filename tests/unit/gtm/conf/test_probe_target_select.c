/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_asks: which addresses are looked at.
 */
#include "gtm/conf/probe_target_select.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/records/region_probe_record.h"

static const char config[] = "node: {name: gtm-1, region: eu}\n"
			     "dns:\n  listen: ['127.0.0.1:5353']\n  zones:\n"
			     "    - name: a.test\n      file: z\n      steer:\n"
			     "        - {name: w.a.test, service: web, regions: [eu], probe: {}}\n"
			     "        - {name: x.a.test, service: web, regions: [old]}\n"
			     "        - {name: y.a.test, service: api}\n"
			     "regions:\n  - {name: eu, addresses: [10.0.0.0/24]}\n"
			     "  - {name: old, static_addresses: [10.1.0.1]}\n"
			     "  - {name: other, static_addresses: [10.2.0.1]}\n";

static void print(const struct probe_request *ask, void *text)
{
	char ip[IP_TEXT_MAX];

	assert_string_equal(ask->host, "w.a.test");
	assert_true(ask->tls && ask->verify && ask->port == 443);
	for (size_t i = 0; i < ask->n_targets; i++) {
		for (size_t k = 0; k < ask->targets[i]->n_addresses; k++)
			buf_printf(text, "%s ", addr_ip_text(&ask->targets[i]->addresses[k], ip));
	}
}

/* How often `part` stands among the addresses. */
static size_t n_asked(const struct view *view, const char *part)
{
	CLEANUP(buf_fini) struct buf note, text;
	CLEANUP(arena_fini) struct arena arena;
	size_t n_left_out, n = 0;
	struct conf *conf;
	void *gtm;

	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&text, 1024);
	arena_init(&arena, 65536);
	assert_int_equal(conf_read_text(span_str(config), "gtm.yaml", &gtm_section, &conf, &gtm),
			 0);
	gtm_conf_check(conf, gtm);
	assert_int_equal(conf_n_errors(conf), 0);
	struct probe_plan *plan;
	assert_int_equal(probe_plan_new(gtm, NULL, &plan), 0);
	assert_int_equal(probe_requests_pack_regions(plan, view, NULL, &note, &n_left_out), 0);
	probe_plan_free(plan);
	conf_free(conf);
	probe_requests_read(buf_span(&note), &arena, print, &text);
	for (const char *at = buf_text(&text); (at = strstr(at, part)); at++)
		n++;
	return n;
}

static void claim(struct view_member *edge, uint8_t net, size_t host)
{
	edge->addresses[edge->n_addresses++] =
		addr_from_ip(span_of((uint8_t[]){ 10, net, 0, (uint8_t)host }, 4), 0);
}

static struct view *edges(size_t n)
{
	struct view *view = view_new(n);

	for (size_t i = 0; i < n; i++) {
		struct view_member *edge = &view->members[i];

		*edge = (struct view_member){ .region = "eu",
					      .roles = ROLE_EDGE,
					      .services = view_services(view, 1),
					      .n_services = 1 };
		edge->services[0] = (struct view_service){ .name = "web", .health = HEALTH_UP };
		claim(edge, 0, i);
	}
	return view;
}

static void static_regions_are_asked_where_a_name_of_the_service_goes(void **state)
{
	(void)state;
	assert_int_equal(n_asked(NULL, "10.1.0.1 "), 1);
	assert_int_equal(n_asked(NULL, " "), 1);
}

static void no_edge_aims_at_strangers_or_crowds_out_the_others(void **state)
{
	(void)state;
	struct view *view = edges(2);

	claim(&view->members[1], 66, 1);
	assert_int_equal(n_asked(view, "10.66."), 0);
	for (size_t i = 1; i < MEMBER_MAX_ADDRESSES; i++)
		claim(&view->members[0], 0, 100 + i);
	assert_int_equal(n_asked(view, "10.0.0."), 3);
	assert_int_equal(n_asked(view, "10.0.0.1 "), 1);
	view_unref(view);
}

static void those_who_serve_are_asked_then_the_silent_then_the_unfit(void **state)
{
	(void)state;
	struct view *view = edges(4);

	view->members[1].state = MEMBER_DEAD;
	view->members[2].draining = true;
	view->members[3].services[0].health = HEALTH_DOWN;
	assert_true(n_asked(view, "10.0.0.") == 1 && n_asked(view, "10.0.0.0 "));
	view->members[0].state = MEMBER_LEFT;
	assert_true(n_asked(view, "10.0.0.") == 1 && n_asked(view, "10.0.0.1 "));
	view->members[1].was_refused = true;
	assert_true(n_asked(view, "10.0.0.") == 3 && !n_asked(view, "10.0.0.0 "));
	view_unref(view);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(static_regions_are_asked_where_a_name_of_the_service_goes),
		cmocka_unit_test(no_edge_aims_at_strangers_or_crowds_out_the_others),
		cmocka_unit_test(those_who_serve_are_asked_then_the_silent_then_the_unfit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
