#pragma once
// A Lua engine with an environment that has no keyspace.

#include "server/store/lua/engine.hpp"
#include "server/store/reply.hpp"

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace troupe::test {

/// Replies to each command with the number of commands in this run.
class engine_fixture : public store::lua::environment {
 public:
  virtual ~engine_fixture() = default;

  /// Returns the reply in RESP without the last CRLF, or "interrupted" or "out of memory".
  std::string run(const store::lua::invocation& request) {
    steps = polls = 0;
    commands.clear();
    store::reply out;
    const auto status = engine.run(request, *this, out);
    if (status == store::lua::run_status::finished)
      return out.bytes().substr(0, out.bytes().size() - 2);
    return (status == store::lua::run_status::interrupted ? "interrupted" : "out of memory") + out.bytes();
  }
  std::string eval(std::string_view body) { return run({{body, body}}); }
  std::string fcall(std::string_view library, std::string_view function) {
    return run({{library, library}, function});
  }
  store::lua::load_result load(std::string_view library) {
    steps = polls = 0;
    return engine.load_library({library, library}, *this);
  }

  void call(store::lua::arg_span args, store::reply& out) override {
    commands.emplace_back(args.begin(), args.end());
    on_call();
    out.integer(static_cast<std::int64_t>(commands.size()));
  }
  std::optional<bool> is_permitted(store::lua::arg_span) const override { return true; }
  bool should_abort(std::uint64_t new_steps) override {
    steps += new_steps;
    return ++polls > max_polls || steps > max_steps;
  }
  std::chrono::duration<double> elapsed() const override { return std::chrono::microseconds(steps); }
  void log(store::lua::log_level level, std::string_view message) override {
    log_lines.emplace_back(level, message);
  }
  std::size_t memory_limit() const override { return max_bytes; }
  std::uint64_t random_seed() override { return seed; }

  store::lua::engine engine;
  std::uint64_t max_steps = 20'000'000;
  std::uint64_t max_polls = UINT64_MAX;
  std::size_t max_bytes = 16 << 20;
  std::uint64_t seed = 1;
  std::function<void()> on_call = [] {};

  // ---- recorded
  std::uint64_t steps = 0;
  std::uint64_t polls = 0;
  std::vector<std::vector<std::string>> commands;
  std::vector<std::pair<store::lua::log_level, std::string>> log_lines;
};

} // namespace troupe::test
