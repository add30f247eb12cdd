#pragma once
// A cluster on virtual time and its chaos runs, in the CMake target Troupe::testkit: docs/library.md.

#include "troupe/state_machine.hpp"

#include "troupe/actors/node/format.hpp"
#include "troupe/testkit/cluster/machine_chaos.hpp"
#include "troupe/testkit/cluster/test_cluster.hpp"
#include "troupe/testkit/cluster/typed_chaos.hpp"
#include "troupe/testkit/cluster/typed_cluster.hpp"
