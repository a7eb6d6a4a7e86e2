#pragma once
#include "edge/guard/htpasswd.h"
