#pragma once
// What a state machine needs, as a plain struct or as a class with strings: docs/library.md.

// This comes first, because the compiler prints the chain of includes before each of its messages.
#include "troupe/protocol/typed/check.hpp"

#include "troupe/protocol/format.hpp"
#include "troupe/protocol/small_state_machine.hpp"
#include "troupe/protocol/typed/machine.hpp"
