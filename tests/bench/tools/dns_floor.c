/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_floor: answers every UDP query with the same A record, without a lookup. It shows what the
 * kernel costs a name server that receives and sends in batches.
 */
#include <err.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "tests/bench/tools/loopback.h"

enum { BATCH = 64, PACKET_BYTES = 1024, ID_BYTES = 2, HEADER_BYTES = 12 };

/* After the ID: an authoritative response, with one question and one answer. */
static const uint8_t header[] = { 0x84, 0, 0, 1, 0, 1, 0, 0, 0, 0 };
/* A pointer to the question's name, then "30 IN A 192.0.2.1". */
static const uint8_t answer[] = { 0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 30, 0, 4, 192, 0, 2, 1 };

/* Turns the query into its response. Returns the new length, or 0 for a truncated query. */
static size_t floor_respond(uint8_t *packet, size_t len)
{
	size_t end = HEADER_BYTES;

	while (end < len && packet[end])
		end += packet[end] + 1U;
	end += 5; /* the root label, the type and the class */
	if (end > len)
		return 0;
	memcpy(packet + ID_BYTES, header, sizeof(header));
	memcpy(packet + end, answer, sizeof(answer));
	return end + sizeof(answer);
}

int main(int argc, char **argv)
{
	static uint8_t packets[BATCH][PACKET_BYTES];
	struct sockaddr_in clients[BATCH];
	struct mmsghdr messages[BATCH];
	struct iovec vectors[BATCH];

	if (argc != 2)
		errx(EXIT_FAILURE, "usage: dns_floor PORT");
	int fd = loopback_listen(argv[1], SOCK_DGRAM);

	for (;;) {
		for (int i = 0; i < BATCH; i++) {
			vectors[i] = (struct iovec){ packets[i], PACKET_BYTES - sizeof(answer) };
			messages[i].msg_hdr = (struct msghdr){
				.msg_name = &clients[i],
				.msg_namelen = sizeof(clients[i]),
				.msg_iov = &vectors[i],
				.msg_iovlen = 1,
			};
		}
		int n_queries = recvmmsg(fd, messages, BATCH, MSG_WAITFORONE, NULL);
		for (int i = 0; i < n_queries; i++)
			vectors[i].iov_len = floor_respond(packets[i], messages[i].msg_len);
		if (n_queries > 0 && sendmmsg(fd, messages, (unsigned)n_queries, 0) < 0)
			err(EXIT_FAILURE, "cannot send responses");
	}
}
