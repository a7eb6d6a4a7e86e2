/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/transport/replay_window.h"

#include <string.h>

bool replay_window_has(const struct replay_window *window, uint64_t counter)
{
	if (counter >= window->next)
		return false;
	if (window->next - counter > REPLAY_WINDOW_PACKETS)
		return true;
	size_t bit = counter % REPLAY_WINDOW_PACKETS;
	return (window->bits[bit / 64] >> (bit % 64) & 1) != 0;
}

void replay_window_mark(struct replay_window *window, uint64_t counter)
{
	/* Clears the bits that the window slides over, all at once after a long jump. */
	if (counter >= window->next && counter - window->next >= REPLAY_WINDOW_PACKETS) {
		memset(window->bits, 0, sizeof(window->bits));
		window->next = counter;
	}
	while (window->next <= counter) {
		size_t bit = window->next % REPLAY_WINDOW_PACKETS;

		window->bits[bit / 64] &= ~(UINT64_C(1) << (bit % 64));
		window->next++;
	}
	size_t bit = counter % REPLAY_WINDOW_PACKETS;
	window->bits[bit / 64] |= UINT64_C(1) << (bit % 64);
}
