#pragma once
#include "daemon/drill/synthetic_clients.h"
