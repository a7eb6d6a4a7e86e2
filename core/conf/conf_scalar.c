/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_scalar: parses single values. Every spelling with one possible meaning is accepted, and
 * anything else is refused. conf_units.c parses the values that have a unit.
 */
#include "core/conf/conf_priv.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/obj.h"

enum { DNS_PORT = 53 };

static const struct {
	size_t size;
	const char *word, *example;
} types[] = {
	[CONF_TYPE_END] = { 0, "", "" },
	[CONF_TYPE_STRING] = { sizeof(const char *), "string", "a string" },
	[CONF_TYPE_PATH] = { sizeof(const char *), "path", "a path" },
	[CONF_TYPE_BOOL] = { sizeof(bool), "boolean", "true or false" },
	[CONF_TYPE_COUNT] = { sizeof(uint32_t), "integer", "an integer" },
	[CONF_TYPE_REAL] = { sizeof(double), "number", "a number" },
	[CONF_TYPE_DURATION] = { sizeof(int64_t), "duration",
				 "a duration with a unit, such as 30s or 1m30s" },
	[CONF_TYPE_SIZE] = { sizeof(uint64_t), "size", "a size such as 16MiB" },
	[CONF_TYPE_RATE] = { sizeof(double), "rate", "a rate such as 100/s" },
	[CONF_TYPE_ADDRESS] = { sizeof(struct addr), "address and port",
				"an address and port such as 192.0.2.1:443, [::1]:443 or "
				"unix:/run/x.sock" },
	[CONF_TYPE_LISTEN] = { sizeof(struct addr), "address and port",
			       "an IP address and port such as :443, 192.0.2.1:443 or [::1]:443, "
			       "or "
			       "unix:/run/x.sock" },
	[CONF_TYPE_NAME_SERVER] = { sizeof(struct addr), "address and port",
				    "an IP address such as 192.0.2.53, 192.0.2.53:5353 or "
				    "[::1]:53" },
	[CONF_TYPE_IP] = { sizeof(struct addr), "IP address",
			   "an IP address such as 192.0.2.1 or 2001:db8::1" },
	[CONF_TYPE_PREFIX] = { sizeof(struct prefix), "CIDR prefix",
			       "a prefix such as 10.0.0.0/8, with no bits set past its length" },
	[CONF_TYPE_ENDPOINT] = { sizeof(const char *), "host and port",
				 "a host or an address with its port such as "
				 "app.example.com:8080" },
	[CONF_TYPE_CHOICE] = { sizeof(int), "choice", "" },
	[CONF_TYPE_SECTION] = { 0, "section", "a section of keys and values" },
	[CONF_TYPE_LIST] = { 0, "list", "a list" },
	[CONF_TYPE_MAP] = { 0, "map", "a section of names and values" },
};

size_t conf_scalar_size(enum conf_type type)
{
	MUST(type < ARRAY_LEN(types) && types[type].size > 0);
	return types[type].size;
}

const char *conf_type_example(enum conf_type type)
{
	return types[type].example;
}

const char *conf_type_name(enum conf_type type)
{
	return types[type].word;
}

static size_t skip_decimal_digits(struct span text, size_t at)
{
	while (at < text.len && isdigit(text.at[at]))
		at++;
	return at;
}

/* Accepts JSON's number syntax. strtod() alone would also accept " 0x1p3", "inf" and "nan". */
bool conf_parse_number(struct span text, double *ret_value)
{
	char copy[64];
	size_t at = text.len && text.at[0] == '-';
	size_t from = at;

	if (text.len >= sizeof(copy))
		return false;
	at = skip_decimal_digits(text, at);
	if (at == from)
		return false;
	if (at < text.len && text.at[at] == '.') {
		from = at + 1;
		at = skip_decimal_digits(text, from);
		if (at == from)
			return false;
	}
	if (at < text.len && (text.at[at] == 'e' || text.at[at] == 'E')) {
		from = at + 1;
		if (from < text.len && (text.at[from] == '-' || text.at[from] == '+'))
			from++;
		at = skip_decimal_digits(text, from);
		if (at == from)
			return false;
	}
	if (at != text.len)
		return false;
	memcpy(copy, text.at, text.len);
	copy[text.len] = 0;
	double value = strtod(copy, NULL);
	if (!(value >= -1e300 && value <= 1e300))
		return false;
	*ret_value = value;
	return true;
}

static bool parse_conf_bool(struct span text, bool *ret_value)
{
	static const char *const yes[] = { "yes", "on", "true" };
	static const char *const no[] = { "no", "off", "false" };

	for (size_t i = 0; i < ARRAY_LEN(yes); i++) {
		bool is_yes = span_ieq(text, span_str(yes[i]));
		if (is_yes || span_ieq(text, span_str(no[i]))) {
			*ret_value = is_yes;
			return true;
		}
	}
	return false;
}

static bool parse_conf_count(const struct conf_key *key, struct span text, uint32_t *ret_count)
{
	uint64_t value;

	if (key->initial && strcmp(key->initial, "auto") == 0 && span_ieq(text, SPAN_LIT("auto")))
		text = SPAN_LIT("0");
	if (!span_to_u64(text, UINT32_MAX, &value))
		return false;
	*ret_count = (uint32_t)value;
	return true;
}

static bool host_label_is_valid(struct span label)
{
	if (label.len == 0 || label.len > 63 || label.at[0] == '-' ||
	    label.at[label.len - 1] == '-')
		return false;
	for (size_t i = 0; i < label.len; i++) {
		if (!isalnum(label.at[i]) && label.at[i] != '-' && label.at[i] != '_')
			return false;
	}
	return true;
}

/* A DNS name. One with a numeric last label is refused as a mistyped IPv4 address. */
static bool conf_host_is_valid(struct span host)
{
	host.len -= span_ends(host, SPAN_LIT("."));
	struct span rest = host;
	struct span label = SPAN_NONE;

	if (host.len == 0 || host.len > 253)
		return false;
	while (span_cut(&rest, '.', &label)) {
		if (!host_label_is_valid(label))
			return false;
	}
	return skip_decimal_digits(label, 0) < label.len;
}

static bool conf_endpoint_is_valid(struct span text)
{
	struct addr addr;
	uint64_t port = 0;
	size_t colon = span_find(text, ':');

	if (addr_parse(text, &addr))
		return addr.any.sa_family != AF_UNIX && addr_port(&addr) > 0;
	struct span digits = span_from(text, colon + 1);
	return conf_host_is_valid(span_first(text, colon)) && digits.len <= 5 &&
	       span_to_u64(digits, UINT16_MAX, &port) && port > 0;
}

/* As addr_parse(), and `localhost:PORT` is the IPv4 loopback address. */
static bool parse_conf_address(struct span text, struct addr *ret_addr)
{
	const struct span localhost = SPAN_LIT("localhost:");
	uint64_t port;

	if (!span_ieq(span_first(text, localhost.len), localhost))
		return addr_parse(text, ret_addr);
	if (!span_to_u64(span_from(text, localhost.len), UINT16_MAX, &port))
		return false;
	*ret_addr = addr_from_ip(SPAN_LIT("\x7f\0\0\1"), (uint16_t)port);
	return true;
}

static bool ip_with_port_parse(struct span text, uint16_t port, struct addr *ret_addr)
{
	if (!port || !addr_parse_ip(text, ret_addr))
		return false;
	addr_set_port(ret_addr, port);
	return true;
}

bool conf_parse_listen(struct span text, struct addr *ret_addr)
{
	struct span digits = span_from(text, span_starts(text, SPAN_LIT("*:")));
	uint64_t port;

	digits = span_from(digits, span_starts(digits, SPAN_LIT(":")));
	if (!span_to_u64(digits, UINT16_MAX, &port))
		return parse_conf_address(text, ret_addr);
	*ret_addr = addr_all_interfaces((uint16_t)port);
	return port > 0;
}

/* A TTL is conventionally in seconds, so it needs no unit. */
static bool parse_conf_duration(const struct conf_key *key, struct span text, int64_t *ret_ms)
{
	uint64_t seconds;

	if (!span_ends(span_str(key->name), SPAN_LIT("ttl")) ||
	    !span_to_u64(text, UINT32_MAX, &seconds))
		return conf_parse_duration_ms(text, ret_ms);
	*ret_ms = (int64_t)seconds * 1000;
	return true;
}

static bool store_conf_string(struct conf *conf, struct span text, const char **ret_text)
{
	const char *copy = arena_copy_str(&conf->arena, text);

	if (!copy)
		conf->no_memory = true;
	*ret_text = copy;
	return true;
}

static bool store_conf_path(struct conf *conf, struct span text, const char **ret_path)
{
	if (text.len == 0)
		return false;
	*ret_path = conf_path_join(conf, conf->path_dir ? conf->path_dir : conf->dir, text);
	conf_path_push(conf, &conf->paths, *ret_path);
	return true;
}

/* `unix:80` is refused, because it may mean a host. So is `unix:@name`, an abstract socket. */
static bool store_conf_socket(struct conf *conf, struct span path, const char **ret_text)
{
	struct addr addr;

	if (skip_decimal_digits(path, 0) == path.len || path.at[0] == '@')
		return false;
	if (span_starts(path, SPAN_LIT("./")))
		path = span_from(path, 2);
	const char *full = conf_path_join(conf, conf->path_dir ? conf->path_dir : conf->dir, path);

	*ret_text = arena_printf(&conf->arena, "unix:%s", full);
	conf->no_memory |= !*ret_text;
	return full[0] == '/' && addr_parse(span_str(*ret_text), &addr);
}

static bool parse_conf_choice(const struct conf_choice *choices, struct span text, int *ret_value)
{
	for (; choices->word; choices++) {
		if (span_ieq(text, span_str(choices->word))) {
			*ret_value = choices->value;
			return true;
		}
	}
	return false;
}

bool conf_scalar_parse(struct conf *conf, const struct conf_key *key, enum conf_type type,
		       struct span text, void *at)
{
	if (span_ends(text, span_str(key->suffix)))
		text.len -= span_str(key->suffix).len;
	switch (type) {
	case CONF_TYPE_STRING:
		return store_conf_string(conf, text, at);
	case CONF_TYPE_PATH:
		return store_conf_path(conf, text, at);
	case CONF_TYPE_BOOL:
		return parse_conf_bool(text, at);
	case CONF_TYPE_COUNT:
		return parse_conf_count(key, text, at);
	case CONF_TYPE_REAL:
		return conf_parse_number(text, at);
	case CONF_TYPE_DURATION:
		return parse_conf_duration(key, text, at);
	case CONF_TYPE_SIZE:
		return conf_parse_size(text, at);
	case CONF_TYPE_RATE:
		return conf_parse_rate(text, at);
	case CONF_TYPE_ADDRESS:
		return parse_conf_address(text, at);
	case CONF_TYPE_LISTEN:
		return ip_with_port_parse(text, key->default_port, at) ||
		       conf_parse_listen(text, at);
	case CONF_TYPE_NAME_SERVER:
		return ip_with_port_parse(text, DNS_PORT, at) || parse_conf_address(text, at);
	case CONF_TYPE_IP:
		return addr_parse_ip(text, at);
	case CONF_TYPE_PREFIX:
		return prefix_parse(text, at);
	case CONF_TYPE_ENDPOINT:
		if (key->allows_socket && span_starts(text, SPAN_LIT("unix:")))
			return store_conf_socket(conf, span_from(text, strlen("unix:")), at);
		return conf_endpoint_is_valid(text) && store_conf_string(conf, text, at);
	case CONF_TYPE_CHOICE:
		return parse_conf_choice(key->choices, text, at);
	case CONF_TYPE_END:
	case CONF_TYPE_SECTION:
	case CONF_TYPE_LIST:
	case CONF_TYPE_MAP:
		break;
	}
	UNREACHABLE();
}

/* Reads the bound value as a double, for the range check. False: the type is not numeric. */
static bool scalar_number(enum conf_type type, const void *at, double *ret_value)
{
	if (type == CONF_TYPE_COUNT)
		*ret_value = *(const uint32_t *)at;
	else if (type == CONF_TYPE_DURATION)
		*ret_value = (double)*(const int64_t *)at;
	else if (type == CONF_TYPE_SIZE)
		*ret_value = (double)*(const uint64_t *)at;
	else if (type == CONF_TYPE_REAL || type == CONF_TYPE_RATE)
		*ret_value = *(const double *)at;
	else
		return false;
	return true;
}

bool conf_scalar_in_range(const struct conf_key *key, enum conf_type type, const void *at)
{
	double value;

	if (!key->has_range || !scalar_number(type, at, &value))
		return true;
	return value >= key->min && value <= key->max;
}

void conf_number_print(enum conf_type type, double value, struct buf *out)
{
	if (type == CONF_TYPE_DURATION || type == CONF_TYPE_SIZE)
		conf_quantity_print(type, (uint64_t)value, out);
	else
		buf_printf(out, "%.15g%s", value, type == CONF_TYPE_RATE ? "/s" : "");
}

void conf_range_print(const struct conf_key *key, enum conf_type type, struct buf *out)
{
	/* A larger maximum is only the limit of the type, and is not printed. */
	bool open_end = key->max >= (type == CONF_TYPE_COUNT ? (double)UINT32_MAX : 9e15);

	if (!key->has_range)
		return;
	if (open_end)
		buf_add_str(out, "at least ");
	conf_number_print(type, key->min, out);
	if (!open_end) {
		buf_add_str(out, " to ");
		conf_number_print(type, key->max, out);
	}
}
