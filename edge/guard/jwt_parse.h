#pragma once
#include "edge/guard/jwt.h"
