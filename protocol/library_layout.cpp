#include "protocol/library_layout.hpp"

extern "C" const char TROUPE_LAYOUT = 0;
