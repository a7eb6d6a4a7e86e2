/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/wire/survey_wire.h"

#include "proto/cluster.pb-c.h"

size_t survey_encode(const struct survey_message *message, uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	Meridian__Survey survey = MERIDIAN__SURVEY__INIT;

	survey.life = message->life;
	survey.known = message->mark.known;
	survey.reading = message->mark.reading;
	survey.slot = message->mark.slot;
	survey.has_rows = message->rows.len > 0;
	survey.rows = door_lend(message->rows);
	to.kind = message->kind;
	to.has_seq = true;
	to.seq = message->seq;
	to.survey = &survey;
	return door_pack(&to.base, at, max);
}

int survey_decode(struct door *door, struct span bytes, struct survey_message *ret_message)
{
	const Meridian__Message *from =
		(void *)door_unpack(door, &meridian__message__descriptor, bytes);

	if (!from)
		return WIRE_MALFORMED;
	if (from->kind != SURVEY_ASK && from->kind != SURVEY_ROWS)
		return WIRE_UNKNOWN;
	const Meridian__Survey *survey = from->survey;
	if (!survey || survey->rows.len > DIGEST_MAX_BYTES)
		return WIRE_MALFORMED;
	*ret_message = (struct survey_message){
		.kind = (enum survey_kind)from->kind,
		.seq = from->seq,
		.life = survey->life,
		.mark = { survey->known, survey->reading, survey->slot },
		.rows = door_bytes(&survey->rows),
	};
	return WIRE_OK;
}
