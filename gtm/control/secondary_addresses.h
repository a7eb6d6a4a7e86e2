/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_addresses: keeps the addresses of steered names and ALIAS records current in the zone
 * versions for secondaries, and raises the serial with each change. Control thread.
 */
#pragma once

struct gtm_control;

void secondary_addresses_open(struct gtm_control *control);
/* Call it with each new steering table or zone version. The update follows within a second. */
void secondary_addresses_wake(struct gtm_control *control);
/* Updates them now, unless another thread is making a zone version. */
void secondary_addresses_update(struct gtm_control *control);
