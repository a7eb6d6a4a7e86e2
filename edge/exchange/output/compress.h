/* SPDX-License-Identifier: Apache-2.0
 *
 * compress: a body that is compressed on its way to the client, for send.c alone.
 *
 * What is compressed waits a moment for more, so that a few large pieces leave and not many small
 * ones; a source that pauses holds nothing back for longer. Of compressed bytes a block at most
 * waits here; when the client takes no more, the source waits.
 */
#pragma once

#include "edge/exchange/machine/api.h"

struct send_coded;

/* The head becomes that of what the client gets: compressed if the route, the response and the
 * client say so, and from then on x->coded says that its body is, too. Errors: -ENOBUFS. */
int send_coded_head(struct exchange *x, struct http_head *head, bool end);
/* As exchange_send_body(), with x->coded. */
int send_coded_body(struct exchange *x, struct chain *body, bool end);

enum send_coded_outcome {
	SEND_CODED_READY = 0, /* the source may go on */
	SEND_CODED_BUSY = 1,  /* not yet, or it has ended */
};
/* The responder has room again. Errors: as above. */
int send_coded_resume(struct exchange *x);
void send_coded_fini(struct exchange *x); /* without x->coded: nothing */
