#pragma once
#include "daemon/drill/fault_injection.h"
