#pragma once
// A state machine in several versions, for the tests of upgrades.

#include "protocol/small_state_machine.hpp"

#include <atomic>

namespace troupe::test {

enum class queue_program {
  original, ///< version 1
  mistaken, ///< it rejects an empty job, also in old entries
  guarded,  ///< it does that from version 2, and then saves another format
};

/// PUSH job   returns the number of jobs
/// COUNT      reads that number
/// VERSION    returns `context.version`
/// SERIAL     returns a number that never repeats, which is a bug
/// ECHO n     returns so many bytes
/// THROW text throws it
class job_queue : public small_state_machine<job_queue> {
 public:
  explicit job_queue(queue_program program) : program_(program) {}
  static state_machine_factory factory(queue_program program) {
    return [program] { return std::make_unique<job_queue>(program); };
  }

  bool is_read(const command& cmd) const override { return cmd[0] == "COUNT"; }
  std::string read(const command&, wall_time) override { return std::to_string(jobs_); }
  std::string apply(const command& cmd, const apply_context& context) override {
    static std::atomic<std::uint64_t> serial = 0;
    is_strict_ = program_ == queue_program::guarded && context.version >= 2;
    if (cmd[0] == "VERSION")
      return std::to_string(context.version);
    if (cmd[0] == "SERIAL")
      return std::to_string(++serial);
    if (cmd[0] == "THROW")
      throw std::runtime_error(std::string(cmd[1]));
    if (cmd[0] == "ECHO")
      return std::string(std::stoull(std::string(cmd[1])), 'x');
    if (cmd[1].empty() && (is_strict_ || program_ == queue_program::mistaken))
      return "rejected";
    return std::to_string(++jobs_);
  }

  void save(std::string& out) const { write_number(out += is_strict_ ? "strict " : "jobs ", jobs_); }
  void load(snapshot_parser& in) {
    is_strict_ = program_ == queue_program::guarded && in.accept("strict ");
    in.expect(is_strict_ ? "" : "jobs ");
    jobs_ = in.number();
  }

 private:
  queue_program program_;
  bool is_strict_ = false;
  std::uint64_t jobs_ = 0;
};

} // namespace troupe::test
