#pragma once
#include "edge/tcp/tcp_relay.h"
