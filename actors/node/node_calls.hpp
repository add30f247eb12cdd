#pragma once

#include "actors/node/metrics.hpp"

#include <filesystem>
#include <functional>

namespace troupe::actors {

/// The calls of a real or a simulated node, as a CAF handle makes them. node.hpp describes each. None blocks.
class node_calls {
 public:
  /// Gets the result of a call, once, on whichever thread has it. It must not block, or run the user's code.
  template <class Result = reply>
  using completion = std::function<void(Result)>;

  virtual ~node_calls() = default;

  virtual void submit_for_actor(command cmd, freshness wanted, completion<> done) = 0;
  virtual void remove_member(std::string_view name, completion<> done) = 0;
  virtual void compare_states(completion<state_comparison> done) = 0;
  virtual void transfer_leadership(std::string_view to, completion<> done) = 0;
  virtual void with_state(state_function function, freshness wanted, completion<> done) = 0;
  virtual void backup(const std::filesystem::path& file, completion<> done) = 0;
  virtual void snapshot(completion<> done) = 0;
  /// Calls `notify` whenever the status may have changed, until it returns false. It must not block either.
  virtual void watch_status(std::function<bool()> notify) = 0;
  virtual node_status status() = 0;
  virtual node_metrics metrics() = 0;
};

} // namespace troupe::actors
