#pragma once

#include "troupe/actors/runtime/log_level.hpp"

#include <concepts>
#include <functional>
#include <string>
#include <string_view>

namespace troupe {

/// The type of `node_options::on_log`. It takes a function of the line, or one of the level and the line. For
/// the first, serious lines begin with `warning: ` or `error: `.
class log_function {
 public:
  log_function() = default;
  log_function(std::nullptr_t) {}
  template <std::invocable<std::string_view> Function>
  log_function(Function function) : plain_(std::move(function)) {}
  template <class Function>
  requires(!std::same_as<Function, log_function> && !std::invocable<Function, std::string_view> &&
           std::invocable<Function, log_level, std::string_view>) log_function(Function function)
      : with_level_(std::move(function)) {}

  explicit operator bool() const { return plain_ || with_level_; }
  void operator()(log_level level, std::string_view line) const {
    if (with_level_)
      return with_level_(level, line);
    const auto* const prefix = level == log_level::error     ? "error: "
                               : level == log_level::warning ? "warning: "
                                                             : "";
    plain_(prefix + std::string(line));
  }

 private:
  std::function<void(std::string_view)> plain_;
  std::function<void(log_level, std::string_view)> with_level_;
};

} // namespace troupe
