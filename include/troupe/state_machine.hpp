#pragma once
// What a state machine needs, as a plain struct or as a class with strings: docs/library.md.

#include "troupe/protocol/format.hpp"
#include "troupe/protocol/small_state_machine.hpp"
#include "troupe/protocol/typed/machine.hpp"
