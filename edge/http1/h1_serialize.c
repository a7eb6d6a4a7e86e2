/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_serialize: framing of outgoing messages (RFC 9112 6.2, 6.3; RFC 9110 8.6). Headers are written
 * unchanged; message.h lists those that cannot be among them.
 */
#include "edge/http1/h1_serialize.h"

#include "core/base/must.h"

/* Inlined, so that a literal is copied without calls of strlen() and memcpy(). */
__attribute__((always_inline)) static inline void h1_puts(struct h1_out *out, const char *text)
{
	h1_out_text(out, span_str(text));
}

static void write_content_length(struct h1_out *out, uint64_t length)
{
	h1_puts(out, "Content-Length: ");
	h1_out_number(out, length);
	h1_puts(out, "\r\n");
}

static void write_framing(struct h1_out *out, enum http_body framing, uint64_t length)
{
	out->framing = framing;
	out->length_left = 0;
	if (framing == HTTP_BODY_LENGTH) {
		out->length_left = length;
		write_content_length(out, length);
	} else if (framing == HTTP_BODY_STREAM) {
		h1_puts(out, "Transfer-Encoding: chunked\r\n");
	}
}

/* RFC 9110 8.6: a method that gives content a meaning declares a length even if it is 0. */
static bool expects_content(const struct http_head *head)
{
	return head->has_length || head->method == HTTP_METHOD_POST ||
	       head->method == HTTP_METHOD_PUT || head->method == HTTP_METHOD_PATCH;
}

/* Hop-by-hop headers (RFC 9110 7.6.1). */
static void write_hop_headers(struct h1_out *out, const struct http_head *head)
{
	if (head->accepts_trailers)
		h1_puts(out, "TE: trailers\r\n");
	if (head->upgrade.len) {
		h1_puts(out, "Upgrade: ");
		h1_out_text(out, head->upgrade);
		h1_puts(out, head->accepts_trailers ? "\r\nConnection: Upgrade, TE\r\n"
						    : "\r\nConnection: Upgrade\r\n");
	} else if (head->accepts_trailers) {
		h1_puts(out, "Connection: TE\r\n");
	}
}

void h1_write_request(struct h1_out *out, const struct http_head *head, bool end)
{
	struct span method = head->method == HTTP_METHOD_OTHER ? head->method_text
							       : http_method_text(head->method);

	MUST(head->body != HTTP_BODY_UNTIL_CLOSE);
	out->ended = false;
	h1_out_text(out, method);
	h1_puts(out, " ");
	h1_out_text(out, head->target);
	h1_puts(out, " HTTP/1.1\r\nHost: ");
	h1_out_text(out, head->authority);
	h1_puts(out, "\r\n");
	h1_out_headers(out, head);
	write_hop_headers(out, head);
	if (!end) {
		write_framing(out,
			      head->body == HTTP_BODY_LENGTH ? HTTP_BODY_LENGTH : HTTP_BODY_STREAM,
			      head->body_length);
	} else {
		write_framing(out, HTTP_BODY_NONE, 0);
		if (expects_content(head))
			write_content_length(out, 0);
		out->ended = true;
	}
	h1_puts(out, "\r\n");
}

static void write_status_line(struct h1_out *out, unsigned status, struct span reason)
{
	char start[] = "HTTP/1.1 000 ";

	start[9] = (char)('0' + status / 100);
	start[10] = (char)('0' + status / 10 % 10);
	start[11] = (char)('0' + status % 10);
	h1_out_text(out, span_of(start, sizeof(start) - 1));
	h1_out_text(out, reason.len ? reason : http_status_reason(status));
	h1_puts(out, "\r\n");
}

static enum http_body response_framing(const struct http_head *head, bool end,
				       const struct h1_response_opts *opts)
{
	if (end || opts->method == HTTP_METHOD_HEAD || !http_status_has_body(head->status))
		return HTTP_BODY_NONE;
	if (head->body == HTTP_BODY_LENGTH)
		return HTTP_BODY_LENGTH;
	return opts->version_minor > 0 ? HTTP_BODY_STREAM : HTTP_BODY_UNTIL_CLOSE;
}

/* Without a body: HEAD and 304 keep the declared length; others get 0 if a client would wait. */
static void write_bodiless_length(struct h1_out *out, const struct http_head *head,
				  const struct h1_response_opts *opts)
{
	bool instead = opts->method == HTTP_METHOD_HEAD || head->status == 304;

	if (instead && (head->has_length || head->body == HTTP_BODY_LENGTH))
		write_content_length(out, head->body_length);
	else if (!instead && http_status_has_body(head->status))
		write_content_length(out, 0);
}

bool h1_write_response(struct h1_out *out, const struct http_head *head, bool end,
		       const struct h1_response_opts *opts)
{
	enum http_body framing = response_framing(head, end, opts);
	bool keep = opts->keep_alive && framing != HTTP_BODY_UNTIL_CLOSE;

	MUST(head->status >= 200 && head->status <= 599);
	out->ended = false;
	write_status_line(out, head->status, head->reason);
	h1_out_headers(out, head);
	if (opts->date.len && !http_head_find(head, HTTP_NAME_DATE)) {
		h1_puts(out, "Date: ");
		h1_out_text(out, opts->date);
		h1_puts(out, "\r\n");
	}
	write_framing(out, framing, head->body_length);
	if (framing == HTTP_BODY_NONE)
		write_bodiless_length(out, head, opts);
	if (!keep)
		h1_puts(out, "Connection: close\r\n");
	else if (opts->version_minor == 0)
		h1_puts(out, "Connection: keep-alive\r\n");
	h1_puts(out, "\r\n");
	out->ended = end;
	return keep;
}

void h1_write_tunnel(struct h1_out *out, const struct http_head *head)
{
	MUST(head->status == 101 && head->upgrade.len);
	write_status_line(out, head->status, head->reason);
	h1_out_headers(out, head);
	h1_puts(out, "Upgrade: ");
	h1_out_text(out, head->upgrade);
	h1_puts(out, "\r\nConnection: Upgrade\r\n\r\n");
	out->framing = HTTP_BODY_TUNNEL;
	out->ended = false;
}

void h1_write_interim(struct h1_out *out, const struct http_head *head)
{
	MUST(head->status >= 100 && head->status <= 199 && head->status != 101);
	write_status_line(out, head->status, head->reason);
	h1_out_headers(out, head);
	h1_puts(out, "\r\n");
}

void h1_write_error(struct h1_out *out, unsigned status, bool to_head, struct span date)
{
	struct span reason = http_status_reason(status);

	write_status_line(out, status, reason);
	h1_puts(out, "Date: ");
	h1_out_text(out, date);
	h1_puts(out, "\r\nContent-Type: text/plain\r\n");
	write_content_length(out, 4 + reason.len + 1);
	if (status == 405) /* required by RFC 9110 15.5.6 */
		h1_puts(out, "Allow: GET, HEAD, POST, PUT, DELETE, OPTIONS, PATCH, TRACE\r\n");
	h1_puts(out, "Connection: close\r\n\r\n");
	out->framing = HTTP_BODY_NONE;
	out->ended = true;
	if (to_head)
		return;
	h1_out_number(out, status);
	h1_puts(out, " ");
	h1_out_text(out, reason);
	h1_puts(out, "\n");
}
