#include "testkit/cluster/application/caf_hooks.hpp"

#include <boost/core/demangle.hpp>
#include <caf/system_messages.hpp>

#if TROUPE_CAF_MAJOR == 0
#include <caf/group.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>
#else
#include <caf/action.hpp>
#include <caf/detail/actor_system_access.hpp>
#include <caf/detail/meta_object.hpp>
#endif

#include <atomic>
#include <map>
#include <mutex>
#include <thread>

namespace troupe::testkit::caf_hooks {

namespace {

using time_point = caf::actor_clock::time_point;
using job_ptr = caf::intrusive_ptr<caf::resumable>;

/// Names the protected members of an actor.
struct actor_internals : caf::scheduled_actor {
  static constexpr auto on_exception = &actor_internals::exception_handler_;
  static constexpr auto awaited = &actor_internals::awaited_responses_;
  static constexpr auto multiplexed = &actor_internals::multiplexed_responses_;
};

} // namespace

/// Passes the calls of CAF on to the host, unless they come from another thread, or the host is not there.
class relay {
 public:
  void enqueue(caf::resumable* job, actors::caf_context* context) {
    job_ptr owned(job, false);
    if (!reaches_host()) {
      const std::lock_guard lock(mutex_);
      unhosted_jobs_.push_back(std::move(owned));
    } else if (job->subtype() == caf::resumable::scheduled_actor) {
      host->on_runnable(static_cast<caf::scheduled_actor&>(*job));
    } else {
      host->add_timer(host->now(), {[owned, context] { owned->resume(context, SIZE_MAX); }});
    }
  }
  void add_timer(time_point deadline, timer added) {
    if (reaches_host())
      host->add_timer({deadline.time_since_epoch()}, std::move(added));
  }
  time_point now() { return time_point(reaches_host() ? host->now().since_start : duration::zero()); }
  /// Lets CAF's own actors end.
  void run_unhosted_jobs(actors::caf_context* context) {
    for (std::unique_lock lock(mutex_); !unhosted_jobs_.empty(); lock.lock()) {
      const auto jobs = std::exchange(unhosted_jobs_, {});
      lock.unlock();
      for (const auto& job : jobs)
        job->resume(context, SIZE_MAX);
    }
  }
  void drop_unhosted_jobs() {
    std::unique_lock lock(mutex_);
    const auto jobs = std::exchange(unhosted_jobs_, {});
    lock.unlock();
  }
  bool reaches_host() {
    const bool is_own = thread == std::this_thread::get_id();
    if (!is_own)
      has_met_other_thread = true;
    return is_own && host != nullptr;
  }

  actor_host* host = nullptr;
  std::atomic<std::thread::id> thread = std::this_thread::get_id();
  std::atomic<bool> has_met_other_thread = false;

 private:
  std::mutex mutex_;
  std::vector<job_ptr> unhosted_jobs_;
};

namespace {

#if TROUPE_CAF_MAJOR == 0

class virtual_actor_clock final : public caf::actor_clock {
 public:
  explicit virtual_actor_clock(relay& calls) : calls_(calls) {}

  time_point now() const noexcept override { return calls_.now(); }
  /// Each replaces the actor's earlier one.
  void set_ordinary_timeout(time_point at, caf::abstract_actor* self, caf::atom_value type,
                            std::uint64_t id) override {
    if (!calls_.reaches_host())
      return;
    const std::pair key(self->id(), type);
    latest_timeouts_[key] = id;
    calls_.add_timer(at, {send_timeout(self, type, id), [this, key, id] {
                            const auto latest = latest_timeouts_.find(key);
                            return latest == latest_timeouts_.end() || latest->second != id;
                          }});
  }
  void set_multi_timeout(time_point at, caf::abstract_actor* self, caf::atom_value type,
                         std::uint64_t id) override {
    calls_.add_timer(at, {send_timeout(self, type, id)});
  }
  void set_request_timeout(time_point at, caf::abstract_actor* self, caf::message_id id) override {
    if (self->getf(caf::abstract_actor::is_blocking_flag))
      return; // the host refuses its requests at once
    const auto is_answered = [&actor = static_cast<caf::scheduled_actor&>(*self), id] {
      return (actor.*actor_internals::multiplexed).count(id) == 0 &&
             std::ranges::none_of(actor.*actor_internals::awaited,
                                  [&](const auto& response) { return response.first == id; });
    };
    calls_.add_timer(at, {[to = caf::strong_actor_ptr(self->ctrl()), id] {
                            to->enqueue(nullptr, id, caf::make_message(make_error(caf::sec::request_timeout)),
                                        nullptr);
                          },
                          is_answered});
  }
  void cancel_ordinary_timeout(caf::abstract_actor* self, caf::atom_value type) override {
    if (calls_.reaches_host())
      latest_timeouts_.erase({self->id(), type});
  }
  void cancel_timeouts(caf::abstract_actor* self) override {
    if (!self->getf(caf::abstract_actor::is_detached_flag))
      cancel_ordinary_timeout(self, caf::receive_atom::value);
  }
  void cancel_request_timeout(caf::abstract_actor*, caf::message_id) override {} // see `is_answered`
  void cancel_all() override {}                                                  // the host has the timers
  void schedule_message(time_point at, caf::strong_actor_ptr to, caf::mailbox_element_ptr content) override {
    calls_.add_timer(at, {[to = std::move(to), due = std::move(content)] mutable {
                       to->enqueue(std::move(due), nullptr);
                     }});
  }
  void schedule_message(time_point at, caf::group to, caf::strong_actor_ptr sender,
                        caf::message content) override {
    calls_.add_timer(at, {[to = std::move(to), from = std::move(sender), due = std::move(content)] {
                       to.get()->enqueue(from, caf::make_message_id(), due, nullptr);
                     }});
  }

 private:
  static std::move_only_function<void()> send_timeout(caf::abstract_actor* self, caf::atom_value type,
                                                      std::uint64_t id) {
    return [to = caf::strong_actor_ptr(self->ctrl()), type, id] {
      // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): an actor always has a control block
      to->enqueue(to, caf::make_message_id(), caf::make_message(caf::timeout_msg{type, id}), nullptr);
    };
  }

  relay& calls_;
  std::map<std::pair<caf::actor_id, caf::atom_value>, std::uint64_t> latest_timeouts_;
};

class hosted_scheduler final : public caf::scheduler::abstract_coordinator {
 public:
  hosted_scheduler(caf::actor_system& owner, relay& calls)
      : abstract_coordinator(owner), calls_(calls), clock_(calls) {}

  void enqueue(caf::resumable* job) override { calls_.enqueue(job, system().dummy_execution_unit()); }
  void stop() override {
    calls_.run_unhosted_jobs(system().dummy_execution_unit());
    stop_actors(); // the one that prints for `caf::aout`
  }
  caf::actor_clock& clock() noexcept override { return clock_; }

 private:
  relay& calls_;
  virtual_actor_clock clock_;
};

std::unique_ptr<caf::actor_system> make_system(caf::actor_system_config& config, relay& calls) {
  config.module_factories.emplace_back(
      [&calls](caf::actor_system& owner) { return new hosted_scheduler(owner, calls); });
  config.set("logger.verbosity", caf::atom("quiet"));
  return std::make_unique<caf::actor_system>(config);
}

actors::caf_context* context_of(caf::actor_system& system) { return system.dummy_execution_unit(); }

/// Stands where a dismantled actor was.
class tombstone final : public caf::monitorable_actor {
 public:
  explicit tombstone(caf::actor_config& config) : monitorable_actor(config) {
    setf(is_terminated_flag | is_cleaned_up_flag);
  }
  using monitorable_actor::enqueue;
  void enqueue(caf::mailbox_element_ptr, caf::execution_unit*) override {}
};

#else

class virtual_actor_clock final : public caf::actor_clock {
 public:
  explicit virtual_actor_clock(relay& calls) : calls_(calls) {}

  time_point now() const noexcept override { return calls_.now(); }
  using actor_clock::schedule;
  caf::disposable schedule(time_point at, caf::action due) override {
    calls_.add_timer(at, {[due] mutable { due.run(); }, [due] { return due.disposed(); }});
    return std::move(due).as_disposable();
  }

 private:
  relay& calls_;
};

class hosted_scheduler final : public caf::scheduler {
 public:
  explicit hosted_scheduler(relay& calls) : calls_(calls) {}

  void schedule(caf::resumable* job) override { calls_.enqueue(job, this); }
  void delay(caf::resumable* job) override { schedule(job); }
  void start() override {}
  void stop() override { calls_.run_unhosted_jobs(this); }

 private:
  relay& calls_;
};

std::unique_ptr<caf::actor_system> make_system(caf::actor_system_config& config, relay& calls) {
  const auto install = [](caf::actor_system& system, caf::actor_system_config&, void* erased) {
    caf::detail::actor_system_access access(system);
    access.clock(std::make_unique<virtual_actor_clock>(*static_cast<relay*>(erased)));
    access.scheduler(std::make_unique<hosted_scheduler>(*static_cast<relay*>(erased)));
  };
  return std::make_unique<caf::actor_system>(config, +install, &calls);
}

actors::caf_context* context_of(caf::actor_system& system) { return &system.scheduler(); }

/// Stands where a dismantled actor was.
class tombstone final : public caf::abstract_actor {
 public:
  explicit tombstone(caf::actor_config& config) : abstract_actor(config) { setf(is_terminated_flag); }
  const char* name() const override { return "ended"; }
  bool enqueue(caf::mailbox_element_ptr, caf::scheduler*) override { return false; }

 private:
  void force_close_mailbox() override {}
};

#endif

} // namespace

// ---- the system

struct hosted_system::parts {
  relay calls;
  caf::actor_system_config config;
  std::unique_ptr<caf::actor_system> system = make_system(config, calls);
  std::size_t own_detached_actors = system->detached_actors();
};

hosted_system::hosted_system(actor_host& host) : parts_(std::make_unique<parts>()) {
  parts_->system->await_actors_before_shutdown(false); // a lazy actor without a message is unknown
  parts_->calls.host = &host;
}

hosted_system::~hosted_system() {
  adopt_thread();
  parts_->calls.host = nullptr;
  parts_->calls.drop_unhosted_jobs();
  if (get().detached_actors() > parts_->own_detached_actors)
    std::ignore = parts_.release(); // its destructor would wait for that actor
}

caf::actor_system& hosted_system::get() const { return *parts_->system; }

void hosted_system::adopt_thread() { parts_->calls.thread = std::this_thread::get_id(); }

bool hosted_system::has_other_threads() const {
  return parts_->calls.has_met_other_thread || get().detached_actors() > parts_->own_detached_actors;
}

void hosted_system::start(caf::scheduled_actor& actor) const { actor.activate(context_of(get())); }

caf::scheduled_actor::activation_result hosted_system::handle(caf::scheduled_actor& actor,
                                                              caf::mailbox_element& message) const {
  return actor.activate(context_of(get()), message);
}

void hosted_system::kill(caf::scheduled_actor& actor) const {
  actor.quit(caf::exit_reason::remote_link_unreachable);
  if (!actor.finalize()) // it waits for a stream
    actor.cleanup(caf::exit_reason::remote_link_unreachable, context_of(get()));
}

// ---- actors and messages

void catch_exceptions(caf::scheduled_actor& actor, std::function<void(std::exception_ptr)> report) {
  using default_handler = decltype(&caf::scheduled_actor::default_exception_handler);
  if (auto& handler = actor.*actor_internals::on_exception; handler.target<default_handler>())
    handler = [report = std::move(report)](caf::scheduled_actor*, std::exception_ptr& thrown) {
      report(thrown);
      return caf::make_error(caf::sec::runtime_error);
    };
}

/// The control block outlives the actor in it, and says how to destroy that.
void dismantle(const caf::strong_actor_ptr& ended) {
  static_assert(sizeof(tombstone) <= sizeof(caf::scheduled_actor));
  auto* const place = ended->get();
  auto& destroy = const_cast<caf::actor_control_block::data_destructor&>(ended->data_dtor);
  std::exchange(destroy,
                [](caf::abstract_actor* actor) { std::destroy_at(static_cast<tombstone*>(actor)); })(place);
  caf::actor_config config;
  ::new (static_cast<void*>(place)) tombstone(config);
}

bool is_notice_of_exit(const caf::mailbox_element& message) {
  const auto& content = message.content();
#if TROUPE_CAF_MAJOR == 1
  if (content.match_elements<caf::action>()) // the callback of `monitor`
    return true;
#endif
  return content.match_elements<caf::exit_msg>() || content.match_elements<caf::down_msg>() ||
         (message.mid.is_response() && content.match_elements<caf::error>());
}

#if TROUPE_CAF_MAJOR == 0

bool take_mail(caf::scheduled_actor& actor, const std::function<void(caf::mailbox_element_ptr)>& take) {
  auto& mailbox = actor.mailbox();
  while (!mailbox.closed() && !mailbox.blocked() && !mailbox.try_block()) {
    mailbox.fetch_more();
    auto next = actor.get_urgent_queue().take_front();
    if (!next)
      next = actor.get_normal_queue().take_front();
    if (!next || next->content().match_elements<caf::open_stream_msg>())
      return false;
    take(std::move(next));
  }
  return true;
}

void refuse(const caf::strong_actor_ptr& requester, caf::message_id request, caf::sec reason) {
  requester->enqueue(nullptr, request.response_id(), caf::make_message(make_error(reason)), nullptr);
}

message_part print_part(const caf::mailbox_element& message, std::size_t position) {
  const auto [number, type] = message.content().type(position);
  return {number == 0 ? boost::core::demangle(type->name()) : "", message.content().stringify(position)};
}

std::string print_error(caf::actor_system& system, const caf::error& problem) {
  return system.render(problem);
}

#else

bool take_mail(caf::scheduled_actor& actor, const std::function<void(caf::mailbox_element_ptr)>& take) {
  for (auto& mailbox = actor.mailbox(); !mailbox.closed() && !mailbox.blocked() && !mailbox.try_block();)
    if (auto next = mailbox.pop_front())
      take(std::move(next));
  return true;
}

void refuse(const caf::strong_actor_ptr& requester, caf::message_id request, caf::sec reason) {
  requester->enqueue(caf::make_mailbox_element(nullptr, request.response_id(), make_error(reason)), nullptr);
}

message_part print_part(const caf::mailbox_element& message, std::size_t position) {
  const auto id = message.content().type_at(position);
  const auto& type = caf::detail::global_meta_object(id);
  message_part part{id < caf::first_custom_type_id ? "" : std::string(type.type_name), {}};
  type.stringify(part.text, message.content().cdata().at(position));
  return part;
}

std::string print_error(caf::actor_system&, const caf::error& problem) { return to_string(problem); }

#endif

} // namespace troupe::testkit::caf_hooks
