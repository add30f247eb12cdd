#include "test/node/timed_run.hpp"

#include "actors/node/caf_handle.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>

#include <deque>

namespace troupe::test {

namespace {

using run_clock = std::chrono::steady_clock;

/// Counts the requests of a run. One thread at a time may use it.
class run_progress {
 public:
  explicit run_progress(const run_plan& plan) : plan_(plan) {}

  bool may_send() const { return sent_ < plan_.count && sent_ - answered_ < plan_.in_flight; }
  bool is_done() const { return answered_ == plan_.count; }
  command take_command() {
    ++sent_;
    return plan_.next_command();
  }
  void on_reply(const reply& answer, run_clock::time_point sent_at) {
    const auto now = run_clock::now();
    ++answered_;
    result.failures += answer.outcome == outcome::ok ? 0 : 1;
    result.longest_wait = std::max<duration>(result.longest_wait, now - sent_at);
    result.elapsed = now - began_at_;
  }

  run_result result;

 private:
  const run_plan& plan_;
  run_clock::time_point began_at_ = run_clock::now();
  std::uint64_t sent_ = 0, answered_ = 0;
};

struct callback_run {
  void fill() {
    while (progress.may_send())
      target.submit(progress.take_command(), [this, sent_at = run_clock::now()](const reply& answer) {
        progress.on_reply(answer, sent_at);
        progress.is_done() ? done.set_value() : fill();
      });
  }

  node& target;
  run_progress progress;
  std::promise<void> done{};
};

struct actor_run {
  void fill(caf::event_based_actor* self) {
    while (progress.may_send()) {
#if __has_include(<caf/anon_mail.hpp>)
      auto pending = self->mail(progress.take_command()).request(target, caf::infinite);
#else
      auto pending = self->request(target, caf::infinite, progress.take_command());
#endif
      std::move(pending).then([this, self, sent_at = run_clock::now()](const reply& answer) {
        progress.on_reply(answer, sent_at);
        progress.is_done() ? done.set_value() : fill(self);
      });
    }
  }

  node_handle target;
  run_progress progress;
  std::promise<void> done{};
};

} // namespace

run_result run_with_callbacks(node& target, const run_plan& plan) {
  callback_run run{target, run_progress(plan)};
  target.submit({"TOTAL"}, [&run](const reply&) { run.fill(); }); // callbacks run one at a time
  run.done.get_future().wait();
  return run.progress.result;
}

run_result run_with_futures(node& target, const run_plan& plan) {
  run_progress progress(plan);
  for (std::deque<std::pair<run_clock::time_point, std::future<reply>>> pending; !progress.is_done();
       pending.pop_front()) {
    while (progress.may_send()) {
      const auto sent_at = run_clock::now();
      pending.emplace_back(sent_at, target.submit(progress.take_command()));
    }
    progress.on_reply(pending.front().second.get(), pending.front().first);
  }
  return progress.result;
}

run_result run_with_actor(node& target, const run_plan& plan) {
  caf::actor_system_config config;
  caf::actor_system system(config);
  actor_run run{spawn_handle(system, target), run_progress(plan)};
  system.spawn([](caf::event_based_actor* self, actor_run* filled) { filled->fill(self); }, &run);
  run.done.get_future().wait();
  return run.progress.result;
}

} // namespace troupe::test
