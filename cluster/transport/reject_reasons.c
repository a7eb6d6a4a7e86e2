/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/transport/reject_reasons.h"

#include "core/base/must.h"

const char *reject_name(enum reject reject)
{
/* clang-format off */
#define X(name, word, help) #word,
	static const char *const names[] = {
#include "cluster/transport/rejects.def"
	};
#undef X
	/* clang-format on */

	MUST((int)reject >= 0 && reject < N_REJECTS);
	return names[reject];
}

enum reject reject_of_envelope(int outcome)
{
	switch ((enum envelope_outcome)outcome) {
	case ENVELOPE_OTHER_VERSION:
		return REJECT_OTHER_VERSION;
	case ENVELOPE_OTHER_GROUP:
		return REJECT_OTHER_GROUP;
	case ENVELOPE_NO_SECRET:
		return REJECT_NO_SECRET;
	case ENVELOPE_BROKEN:
		return REJECT_BAD_TAG;
	case ENVELOPE_REPLAYED:
		return REJECT_REPLAYED;
	case ENVELOPE_OK:
	case ENVELOPE_MALFORMED:
		break;
	}
	return REJECT_MALFORMED;
}

enum reject reject_of_handshake(int outcome)
{
	switch ((enum handshake_outcome)outcome) {
	case HANDSHAKE_OTHER_GROUP:
		return REJECT_OTHER_GROUP;
	case HANDSHAKE_NO_SECRET:
		return REJECT_NO_SECRET;
	case HANDSHAKE_CERTIFICATE:
		return REJECT_CERTIFICATE;
	case HANDSHAKE_FORGED:
		return REJECT_FORGED;
	case HANDSHAKE_SELF:
		return REJECT_OWN_ID;
	case HANDSHAKE_OTHER_SESSION:
		return REJECT_UNSOLICITED;
	case HANDSHAKE_EVICTED:
		return REJECT_EVICTED;
	case HANDSHAKE_OTHER_VERSION:
		return REJECT_OTHER_RELEASE;
	case HANDSHAKE_OK:
	case HANDSHAKE_MALFORMED:
		break;
	}
	return REJECT_MALFORMED;
}

int reject_hint(enum reject reject)
{
	if (reject == REJECT_OTHER_GROUP)
		return ENVELOPE_HINT_GROUP;
	if (reject == REJECT_NO_SECRET)
		return ENVELOPE_HINT_SECRET;
	if (reject == REJECT_OTHER_RELEASE)
		return ENVELOPE_HINT_VERSION;
	if (reject == REJECT_CERTIFICATE || reject == REJECT_EVICTED)
		return ENVELOPE_HINT_CERTIFICATE;
	return 0;
}
