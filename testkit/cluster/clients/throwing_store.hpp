#pragma once

#include "actors/state/key_value_store.hpp"

#include <stdexcept>

namespace troupe::testkit {

/// A key-value store with one more read, which always throws. A node must fail that read, and go on.
struct throwing_store final : actors::key_value_store {
  static constexpr std::string_view throwing_read = "THROW";

  bool is_read(const command& cmd) const override {
    return cmd[0] == throwing_read || key_value_store::is_read(cmd);
  }
  std::string read(const command& cmd, wall_time now) override {
    return cmd[0] == throwing_read ? throw std::runtime_error("as requested")
                                   : key_value_store::read(cmd, now);
  }
};

} // namespace troupe::testkit
