#include "testkit/check/replay/step_checker.hpp"

#include "protocol/small_state_machine.hpp"
#include "protocol/typed/print.hpp"

#include <fmt/format.h>

namespace troupe::replay {

namespace {

/// Ends the replay.
struct rejected_step {
  std::string text;
};

/// Runs each write on two instances, and checks it while only one of them has executed it.
class staggered_machines final : public small_state_machine<staggered_machines> {
 public:
  staggered_machines(const state_machine_factory& make_state, const step_check& check_step)
      : before_(make_state()), after_(make_state()), check_step_(&check_step) {}

  bool is_read(const command& cmd) const override { return after_->is_read(cmd); }
  std::string read(const command& cmd, wall_time now) override {
    return checked(cmd, after_->read(cmd, now), now);
  }
  std::string apply(const command& cmd, const apply_context& context) override {
    auto reply = checked(cmd, after_->apply(cmd, context), context.time);
    before_->apply(cmd, context);
    return reply;
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}

 private:
  std::string checked(const command& cmd, std::string reply, wall_time time) const {
    if (const auto problem = (*check_step_)({cmd, reply, *before_, *after_, time}))
      throw rejected_step{fmt::format("custom check: {} returns {}: {}", typed::describe_command(cmd),
                                      typed::describe_reply(reply), *problem)};
    return reply;
  }

  std::unique_ptr<state_machine> before_, after_;
  const step_check* check_step_;
};

} // namespace

std::optional<violation> check_steps(const recorded_run& run, const step_check& check_step,
                                     request_id& current) try {
  if (check_step) {
    staggered_machines machines(run.make_state, check_step);
    check(run.observations, run.log, machines, &current, run.versions);
    current = {};
  }
  return std::nullopt;
} catch (rejected_step& rejected) {
  return violation{std::move(rejected.text), current};
}

} // namespace troupe::replay
