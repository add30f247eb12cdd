#pragma once
// A member of a real cluster, in the CMake target Troupe::node: docs/node.md.

#include "troupe/state_machine.hpp"

#include "troupe/actors/node/format.hpp"
#include "troupe/actors/node/node.hpp"
#include "troupe/actors/node/typed_node.hpp"
