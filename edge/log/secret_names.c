/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_names: looks up each position of a name in a dictionary of terms.
 */
#include "edge/log/secret_names.h"

#include "core/base/obj.h"
#include "core/base/small_file.h"

enum { MAX_NAME_BYTES = 128 }; /* a longer name counts as a secret's */

struct term {
	const char *text;
	enum {
		PART,     /* a secret anywhere in a name: csrfmiddlewaretoken */
		WORD,     /* a secret as a whole word: otp_attempt, but not hotpot */
		LAST,     /* a secret as the last word: license_key, but not key_name */
		PREFIX,   /* a word follows without a separator: apikey */
		HARMLESS, /* whole words that are no secret, although they contain one */
	} kind;
};

/* By initial, because the access log looks up two header names for each request. */
/* clang-format off */
#define TERMS(initial, ...) [(initial) - 'a'] = (const struct term[]){ __VA_ARGS__, { NULL, PART } }
static const struct term *const dictionary['z' - 'a' + 1] = {
	TERMS('a', { "access", PREFIX }, { "activation", PREFIX }, { "admin", PREFIX },
	      { "allowcredentials", HARMLESS }, { "api", PREFIX }, { "apikey", PART }, { "app", PREFIX },
	      { "areacode", HARMLESS }, { "assertion", LAST }, { "auth", LAST }, { "auth", PREFIX },
	      { "authheader", PART }, { "authorization", PART }),
	TERMS('b', { "bearer", WORD }, { "bypass", HARMLESS }),
	TERMS('c', { "cachekey", HARMLESS }, { "card", PART }, { "cardinality", HARMLESS }, { "client", PREFIX },
	      { "code", LAST }, { "codes", LAST }, { "compass", HARMLESS }, { "confirm", PREFIX },
	      { "cookie", PART }, { "countrycode", HARMLESS }, { "credential", PART },
	      { "csrf", PART }, { "currencycode", HARMLESS }, { "cvc", WORD }, { "cvv", WORD }),
	TERMS('d', { "discard", HARMLESS }),
	TERMS('e', { "encryption", PREFIX }, { "errorcode", HARMLESS }),
	TERMS('h', { "hmac", WORD }),
	TERMS('i', { "idempotencykey", HARMLESS }, { "invite", PREFIX }),
	TERMS('j', { "jwt", PART }),
	TERMS('k', { "key", LAST }, { "keys", LAST }),
	TERMS('l', { "langcode", HARMLESS }, { "languagecode", HARMLESS }, { "license", PREFIX },
	      { "login", PREFIX }),
	TERMS('m', { "master", PREFIX }, { "mfa", PREFIX }),
	TERMS('n', { "newkey", LAST }, { "newpin", WORD }, { "newpw", WORD }),
	TERMS('o', { "old", PREFIX }, { "oob", PREFIX }, { "otp", WORD }, { "otp", PREFIX }),
	TERMS('p', { "pass", PART }, { "passage", HARMLESS }, { "passenger", HARMLESS },
	      { "passengers", HARMLESS }, { "passive", HARMLESS },
	      { "pin", WORD }, { "postalcode", HARMLESS }, { "postcode", HARMLESS }, { "private", PREFIX },
	      { "privatekey", PART }, { "productcode", HARMLESS }, { "psw", WORD }, { "pw", WORD }, { "pwd", PART }),
	TERMS('r', { "regioncode", HARMLESS }, { "reset", PREFIX }),
	TERMS('s', { "samlart", PART }, { "samlresponse", PART }, { "secret", PART }, { "secretary", HARMLESS },
	      { "security", PREFIX }, { "sess", WORD }, { "sessid", PART }, { "session", PART },
	      { "sesskey", PART }, { "sid", WORD }, { "sig", WORD }, { "signature", PART }, { "sms", PREFIX },
	      { "sortkey", HARMLESS }, { "statuscode", HARMLESS }, { "surrogatekey", HARMLESS }),
	TERMS('t', { "ticket", LAST }, { "token", PART }, { "tokenizer", HARMLESS }, { "totp", WORD }),
	TERMS('u', { "user", PREFIX }),
	TERMS('v', { "verification", PREFIX }, { "verifier", LAST }, { "verify", PREFIX }),
	TERMS('w', { "wildcard", HARMLESS }),
	TERMS('x', { "xsrf", PART }),
	TERMS('z', { "zipcode", HARMLESS }),
};
/* clang-format on */

/* A name in lower case, without its separators. */
struct words {
	uint8_t text[MAX_NAME_BYTES];
	bool is_boundary[MAX_NAME_BYTES + 1]; /* before this byte of `text` */
	size_t len;
	size_t letters_end; /* only digits follow, as in `key2` */
};

enum byte_class { SEPARATOR, LOWER, UPPER, DIGIT };

static inline enum byte_class class_of_byte(uint8_t byte)
{
	if ((byte >= 'a' && byte <= 'z') || byte >= 0x80)
		return LOWER;
	if (byte >= 'A' && byte <= 'Z')
		return UPPER;
	return byte >= '0' && byte <= '9' ? DIGIT : SEPARATOR;
}

static inline uint8_t byte_in_lower_case(uint8_t byte)
{
	return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

static bool read_hex_pair(struct span text, size_t at, uint8_t *ret_byte)
{
	if (at + 2 > text.len)
		return false;
	const uint8_t digits[] = { byte_in_lower_case(text.at[at]),
				   byte_in_lower_case(text.at[at + 1]) };
	return hex_read(span_of(digits, sizeof(digits)), ret_byte, 1);
}

struct escaped_byte secret_names_unescape(struct span text)
{
	struct escaped_byte next = { text.at[0], 1 };
	uint8_t byte;

	if (span_starts(text, SPAN_LIT("\\x")) && read_hex_pair(text, 2, &byte))
		next = (struct escaped_byte){ byte, 4 };
	while (next.byte == '%' && read_hex_pair(text, next.len, &byte))
		next = (struct escaped_byte){ byte, next.len + 2 };
	return next;
}

/* False: the name is too long. */
static bool split_into_words(struct span name, struct words *words)
{
	enum byte_class before = SEPARATOR;
	size_t len = 0;

	words->letters_end = 0;
	for (size_t at = 0; at < name.len;) {
		struct escaped_byte next =
			secret_names_next_byte(span_of(name.at + at, name.len - at));

		at += next.len;
		enum byte_class class = class_of_byte(next.byte);
		if (class != SEPARATOR) {
			if (len == MAX_NAME_BYTES)
				return false;
			bool is_capitalized = before == UPPER && class == LOWER;
			if (is_capitalized) /* the C of `OTPCode` */
				words->is_boundary[len - 1] = true;
			words->is_boundary[len] = class != before && !is_capitalized;
			words->text[len++] = byte_in_lower_case(next.byte);
			words->letters_end = class == DIGIT ? words->letters_end : len;
		}
		before = class;
	}
	words->is_boundary[len] = true;
	words->len = len;
	return true;
}

/* Where `term` ends if it begins at `at`, or else 0. Its case and separators are ignored. */
static size_t configured_term_end(const struct words *words, size_t at, const char *term)
{
	for (; *term; term++) {
		if (class_of_byte((uint8_t)*term) != SEPARATOR &&
		    (at == words->len || words->text[at++] != byte_in_lower_case((uint8_t)*term)))
			return 0;
	}
	return at;
}

static bool has_configured_term(const struct words *words, const char *const *terms, size_t n,
				bool is_whole_word)
{
	for (size_t at = 0; n && at < words->len; at++) {
		for (size_t i = 0; i < n && (!is_whole_word || words->is_boundary[at]); i++) {
			size_t end = configured_term_end(words, at, terms[i]);
			if (end > at && (!is_whole_word || words->is_boundary[end]))
				return true;
		}
	}
	return false;
}

static bool is_one_word(const struct words *words, size_t at, size_t len)
{
	return words->is_boundary[at + len] && !memchr(&words->is_boundary[at + 1], true, len - 1);
}

/* Returns where to look next, or 0 if a secret begins at `at`. */
static size_t look_up_terms(struct words *words, size_t at, const struct term *term)
{
	bool is_start = words->is_boundary[at], is_secret = false;

	for (; term->text; term++) {
		size_t len = 1;

		if ((uint8_t)term->text[1] != words->text[at + 1] ||
		    (!is_start && term->kind != PART))
			continue;
		while (at + len < words->len && (uint8_t)term->text[len] == words->text[at + len])
			len++;
		if (term->text[len])
			continue;
		if (term->kind == HARMLESS && words->is_boundary[at + len])
			return at + len;
		words->is_boundary[at + len] |= term->kind == PREFIX;
		is_secret |= term->kind == PART ||
			     (term->kind == WORD && is_one_word(words, at, len)) ||
			     (term->kind == LAST && at + len == words->letters_end);
	}
	return is_secret ? 0 : at + 1;
}

static bool has_builtin_term(struct words *words)
{
	for (size_t at = 0; at + 1 < words->len;) {
		size_t initial = (size_t)words->text[at] - 'a';
		const struct term *terms =
			initial < ARRAY_LEN(dictionary) ? dictionary[initial] : NULL;

		at = terms ? look_up_terms(words, at, terms) : at + 1;
		if (!at)
			return true;
	}
	return false;
}

bool secret_names_match(const struct secret_names *names, struct span name)
{
	struct words words;

	return !split_into_words(name, &words) || has_builtin_term(&words) ||
	       has_configured_term(&words, names->words, names->n_words, true) ||
	       has_configured_term(&words, names->parts, names->n_parts, false);
}

/* ModSecurity calls an element of a JSON array `NAME.array_0`. Empty for other names. */
static struct span name_of_array(struct span name)
{
	const struct span mark = SPAN_LIT(".array_");
	const uint8_t *at = memmem(name.at, name.len, mark.at, mark.len);

	return span_first(name, at ? (size_t)(at - name.at) : 0);
}

bool secret_names_occur_in(const struct secret_names *names, struct span text)
{
	for (size_t start = 0, at = 0; start < text.len;) {
		struct escaped_byte next = at < text.len
						   ? secret_names_next_byte(span_from(text, at))
						   : (struct escaped_byte){ ' ', 1 };

		if (class_of_byte(next.byte) == SEPARATOR &&
		    !(next.byte && strchr("_-.[]", next.byte))) {
			struct span name = span_of(text.at + start, at - start);

			if (secret_names_match(names, name) ||
			    secret_names_match(names, name_of_array(name)))
				return true;
			start = at + next.len;
		}
		at += next.len;
	}
	return false;
}
