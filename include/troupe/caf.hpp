#pragma once
// A node's handles for CAF actors, in the CMake targets Troupe::node and Troupe::testkit: docs/actors.md.

#include "troupe/state_machine.hpp"

#include "troupe/actors/node/caf_fields.hpp"
#include "troupe/actors/node/caf_handle.hpp"
#include "troupe/actors/node/typed_handle.hpp"
#include "troupe/node.hpp"
