#pragma once
#include "gtm/proximity/rtt_network.h"
