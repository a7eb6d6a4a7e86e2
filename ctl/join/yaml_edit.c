/* SPDX-License-Identifier: Apache-2.0
 *
 * yaml_edit: a key's value ends before the next key that is not indented more deeply.
 */
#include "ctl/join/yaml_edit.h"

#include "core/base/json.h"
#include "core/base/obj.h"

enum { KEY_INDENT = 2 };

static struct span find_block_value(struct span rest, size_t indent, const char *key)
{
	struct span line, value = { .at = NULL };

	while (span_cut(&rest, '\n', &line)) {
		struct span content = span_trim(span_first(line, span_find(line, '\r')));

		if (content.len == 0 || content.at[0] == '#')
			continue;
		size_t depth = (size_t)(content.at - line.at), colon = span_find(content, ':');
		if (value.at && depth <= indent && content.at[0] != '-')
			break;
		if (!value.at && depth == indent && colon < content.len &&
		    span_eq(span_first(content, colon), span_str(key)))
			value.at = content.at + colon + 1;
		if (value.at)
			value.len = (size_t)(content.at + content.len - value.at);
	}
	return value;
}

struct span yaml_edit_get(struct span text, const char *section, const char *key)
{
	struct span block = find_block_value(text, 0, section);

	return key ? find_block_value(block, KEY_INDENT, key) : block;
}

static struct span find_yaml_item(struct span value, const char *item)
{
	static const char separators[] = " \t\r\n\"'[]{},";
	bool is_comment = false;

	for (size_t i = 1, len = strlen(item); i + len <= value.len; i++) {
		is_comment = is_comment ? value.at[i] != '\n'
					: value.at[i] == '#' && value.at[i - 1] <= ' ';
		if (!is_comment && memcmp(value.at + i, item, len) == 0 &&
		    strchr(separators, value.at[i - 1]) &&
		    (i + len == value.len || strchr(separators, value.at[i + len])))
			return span_of(value.at + i, len);
	}
	return (struct span){ .at = NULL };
}

bool yaml_edit_has(struct span value, const char *item)
{
	return find_yaml_item(value, item).at != NULL;
}

/* Replaces `old`, a part of `text`, and takes ownership of the JSON string `with`. */
static void splice_yaml(struct buf *text, struct span old, json_t *with)
{
	size_t start = (size_t)(old.at - text->at);
	struct buf next;

	buf_init(&next, text->max_bytes);
	buf_add(&next, span_first(buf_span(text), start));
	buf_add(&next, span_str(json_string_value(with)));
	buf_add(&next, span_from(buf_span(text), start + old.len));
	next.failed |= text->failed || !with;
	json_decref(with);
	buf_fini(text);
	*text = next;
}

void yaml_edit_set(struct buf *text, const char *section, const char *key, const char *value)
{
	struct span block = yaml_edit_get(buf_span(text), section, NULL);
	struct span old = yaml_edit_get(buf_span(text), section, key);
	const char *space = value && value[0] == '\n' ? "" : " ";

	if (old.at && value) {
		splice_yaml(text, old, json_sprintf("%s%s", space, value));
	} else if (old.at) {
		size_t len = (key ? KEY_INDENT + strlen(key) : strlen(section)) + 1;

		splice_yaml(text, span_of(old.at - len, old.len + len), json_string(""));
	} else if (value && block.at) {
		splice_yaml(text, span_of(block.at + block.len, 0),
			    json_sprintf("\n  %s:%s%s", key, space, value));
	} else if (value) {
		buf_printf(text, "%s%s%s%s:%s%s\n",
			   !text->at || span_ends(buf_span(text), SPAN_LIT("\n")) ? "" : "\n",
			   section, key ? ":\n  " : "", key ? key : "", space, value);
	}
}

bool yaml_edit_replace(struct buf *text, struct span list, const char *old, const char *item)
{
	struct span found = find_yaml_item(list, old);

	if (found.at)
		splice_yaml(text, found, json_string(item));
	return found.at != NULL;
}

void yaml_edit_add(struct buf *text, const char *section, const char *key, const char *item)
{
	struct span list = yaml_edit_get(buf_span(text), section, key), rest = list, line;
	CLEANUP(json_drop) json_t *string = json_string(item);
	CLEANUP(free_drop) char *quoted = json_dumps(string, JSON_ENCODE_ANY);
	CLEANUP(json_drop) json_t *only = quoted ? json_sprintf("\n    - %s", quoted) : NULL;

	text->failed |= !only;
	if (!only || yaml_edit_has(list, item) || yaml_edit_has(list, quoted))
		return;
	while (span_cut(&rest, '\n', &line)) {
		struct span content = span_trim(line);

		if (content.len == 0 || strchr("#\r", content.at[0]))
			continue;
		if (content.at[0] == '[')
			splice_yaml(text, span_first(content, 1), json_sprintf("[%s, ", quoted));
		else
			splice_yaml(
				text, span_of(content.at, 0),
				json_sprintf("- %s\n%*s", quoted, (int)(content.at - line.at), ""));
		return;
	}
	yaml_edit_set(text, section, key, json_string_value(only));
}
