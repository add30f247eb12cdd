#pragma once
// The state machine of the package's programs, which are compiled with -fno-rtti.
#include <troupe/state_machine.hpp>

struct increment {
  TROUPE_FIELDS("increment");
};

struct counter {
  using commands = troupe::commands<increment>;
  int total = 0;
  TROUPE_FIELDS("counter", total);
  int apply(const increment&) { return ++total; }
};
