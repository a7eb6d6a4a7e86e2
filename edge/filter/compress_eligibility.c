/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_eligibility: one pass over the response headers, then the request's Accept-Encoding.
 */
#include "edge/filter/compress_eligibility.h"

#include "core/base/obj.h"
#include "edge/http/accept_encoding.h"

static const char *const default_types[] = {
	"text/*",           "application/json",  "application/javascript", "application/xml",
	"application/wasm", "application/*+xml", "application/*+json",     "image/svg+xml",
	"font/ttf",         "font/otf",
};

static struct span media_type_of(struct span content_type)
{
	return span_trim(span_first(content_type, span_find(content_type, ';')));
}

bool compress_is_event_stream(struct span content_type)
{
	return span_ieq(media_type_of(content_type), SPAN_LIT("text/event-stream"));
}

/* An endless response holds an encoder indefinitely, so wildcards do not match its type. */
static bool media_type_matches(struct span type, struct span pattern)
{
	size_t star = span_find(pattern, '*');
	struct span before = span_first(pattern, star), after = span_from(pattern, star + 1);

	if (star == pattern.len)
		return span_ieq(type, pattern);
	return type.len >= before.len + after.len && !compress_is_event_stream(type) &&
	       span_ieq(span_first(type, before.len), before) &&
	       span_ieq(span_from(type, type.len - after.len), after);
}

static bool type_is_compressible(const struct compress_conf *conf, struct span content_type)
{
	const char *const *types = conf->types_set ? conf->types : default_types;
	size_t n = conf->types_set ? conf->n_types : ARRAY_LEN(default_types);
	struct span type = media_type_of(content_type);

	/* gRPC compresses its own messages, and its clients do not support Content-Encoding. */
	if (span_ieq(span_first(type, 16), SPAN_LIT("application/grpc")))
		return false;
	for (size_t i = 0; i < n; i++) {
		if (media_type_matches(type, span_str(types[i])))
			return true;
	}
	return false;
}

/* The body is already encoded, or has a digest that compression would invalidate (RFC 9530). */
static bool is_encoding_or_digest(struct span name)
{
	static const struct span names[] = {
		{ (const uint8_t *)"Content-Encoding", 16 },
		{ (const uint8_t *)"Content-Digest", 14 },
		{ (const uint8_t *)"Repr-Digest", 11 },
		{ (const uint8_t *)"Digest", 6 },
		{ (const uint8_t *)"Content-MD5", 11 },
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (span_ieq(name, names[i]))
			return true;
	}
	return false;
}

static bool forbids_compression(const struct http_header *header)
{
	if (header->id == HTTP_NAME_CACHE_CONTROL)
		return http_list_has(header->value, SPAN_LIT("no-transform"));
	return header->id == HTTP_NAME_OTHER && is_encoding_or_digest(header->name);
}

bool compress_applies(const struct compress_conf *conf, const struct http_head *response)
{
	struct span type = SPAN_NONE;

	if (response->status == 206 || !http_status_has_body(response->status) ||
	    response->body == HTTP_BODY_TUNNEL ||
	    (response->has_length && response->body_length < conf->min_bytes))
		return false;
	for (uint16_t i = 0; i < response->n_headers; i++) {
		const struct http_header *header = &response->headers[i];
		if (header->id == HTTP_NAME_CONTENT_TYPE)
			type = header->value;
		else if (forbids_compression(header))
			return false;
	}
	return type.len && type_is_compressible(conf, type);
}

bool compress_choose(const struct compress_conf *conf, const struct http_head *request,
		     enum coding *ret_coding)
{
	static const enum http_coding http_codings[N_CODINGS] = {
		[CODING_ZSTD] = HTTP_CODING_ZSTD,
		[CODING_BR] = HTTP_CODING_BR,
		[CODING_GZIP] = HTTP_CODING_GZIP,
	};
	enum http_coding offered[N_CODINGS];

	for (size_t i = 0; i < conf->n_codings; i++)
		offered[i] = http_codings[conf->codings[i]];
	enum http_coding best = accept_encoding_choose(request, offered, conf->n_codings);
	for (size_t i = 0; i < conf->n_codings; i++) {
		if (offered[i] == best)
			*ret_coding = (enum coding)conf->codings[i];
	}
	return best != HTTP_CODING_IDENTITY;
}

unsigned compress_level(const struct compress_conf *conf, enum coding coding)
{
	switch (coding) {
	case CODING_ZSTD:
		return conf->levels.zstd;
	case CODING_BR:
		return conf->levels.br;
	case CODING_GZIP:
		return conf->levels.gzip;
	case N_CODINGS:
		break;
	}
	UNREACHABLE();
}
