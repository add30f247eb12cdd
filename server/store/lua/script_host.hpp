#pragma once
// What scripts need from the node that runs them. The keyspace uses it only to evaluate and to read, never to
// apply an entry.

#include "server/store/lua/engine.hpp"
#include "server/store/text/ascii.hpp"

#include <chrono>

namespace troupe::store {

/// Precondition: the command runs Lua.
inline cluster::script_kind kind_of_script(lua::arg_span command) {
  const bool is_function = ascii_upper(command[0].front()) == 'F'; // FCALL, FCALL_RO or FUNCTION LOAD
  return is_function ? cluster::script_kind::function : cluster::script_kind::script;
}

/// A step is about 5 ns of work. This is the cost of a command, and of each element that it visits.
inline constexpr std::uint64_t element_steps = 20;

struct command_info;
class reply;

/// What a script can ask of the node's front end, which knows the subscribers and has the local commands.
class script_frontend {
 public:
  /// The subscribers that a message would reach, on all nodes.
  virtual std::size_t count_receivers(std::string_view channel, bool is_sharded) = 0;
  /// The row of a command that the node answers itself, such as PUBSUB NUMSUB. Null for any other.
  virtual const command_info* find_local_command(lua::arg_span args) = 0;
  /// Appends the reply. Precondition: the arity is right, and the row does not have the flag `noscript`.
  virtual void run_local_command(const command_info& row, lua::arg_span args, reply& out) = 0;

 protected:
  ~script_frontend() = default;
};

class script_host {
 public:
  struct progress {
    std::chrono::nanoseconds elapsed{0}; ///< since `begin_request`
    bool is_killed = false;
  };

  /// Enclose the scripts of one command or transaction, which share a timeout.
  virtual void begin_request() = 0;
  virtual void end_request() = 0;
  /// Tells whether the interpreter runs, as opposed to a command. Only then is a lack of polls a stall.
  virtual void set_in_lua(bool) {}

  /// Called frequently while Lua runs. Must not use the keyspace.
  /// @param command  such as `EVAL script 0`
  /// @param steps  the work since the last call; see `element_steps`
  virtual progress poll(lua::arg_span command, std::uint64_t steps) = 0;
  /// Called when a script has returned, so that it can no longer be killed. Returns whether it has been
  /// killed since the last poll.
  virtual bool end_script() { return false; }
  virtual void log(lua::log_level level, std::string_view message) = 0;
  /// The text of INFO.
  virtual std::string info(lua::arg_span sections) = 0;
  /// The reply to LASTSAVE.
  virtual std::int64_t last_save_time() = 0;
  /// The reply to PUBLISH or SPUBLISH: the subscribers on all nodes.
  virtual std::size_t count_receivers(std::string_view channel, bool is_sharded) = 0;
  /// Null if the node has none.
  virtual script_frontend* frontend() { return nullptr; }

 protected:
  ~script_host() = default;
};

/// A host without a clock or a log, for tests and checkers. Time passes only as a script does work.
class step_counting_host : public script_host {
 public:
  explicit step_counting_host(std::chrono::nanoseconds step_time = std::chrono::nanoseconds(25))
      : step_time_(step_time) {}
  virtual ~step_counting_host() = default;

  void begin_request() override { elapsed_ = {}; }
  void end_request() override {}
  progress poll(lua::arg_span, std::uint64_t steps) override {
    return {elapsed_ += step_time_ * static_cast<std::int64_t>(steps)};
  }
  void log(lua::log_level, std::string_view) override {}
  std::string info(lua::arg_span) override { return {}; }
  std::int64_t last_save_time() override { return 0; }
  std::size_t count_receivers(std::string_view, bool) override { return 0; }

 private:
  std::chrono::nanoseconds step_time_;
  std::chrono::nanoseconds elapsed_{0};
};

} // namespace troupe::store
