#pragma once
#include "edge/guard/signed_url.h"
