#pragma once
// A node's handles for CAF actors, in the CMake target Troupe::node: docs/node.md.

#include "troupe/state_machine.hpp"

#include "troupe/actors/node/caf_handle.hpp"
#include "troupe/actors/node/typed_handle.hpp"
#include "troupe/node.hpp"
