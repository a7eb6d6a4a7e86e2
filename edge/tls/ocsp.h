#pragma once
#include "edge/tls/ocsp_stapling.h"
