#include "actors/node/node_proxy.hpp"

#include "actors/node/problems.hpp"
#include "actors/runtime/caf.hpp"

#include <caf/typed_response_promise.hpp>

#include <map>
#include <mutex>

namespace troupe::actors {

/// The node has answered the request with this number.
struct call_answered {
  std::uint64_t number = 0;
  reply result;
  TROUPE_FIELDS("call_answered");
};
struct comparison_answered {
  std::uint64_t number = 0;
  state_comparison result;
  TROUPE_FIELDS("comparison_answered");
};
/// The status may have changed.
struct status_tick {
  TROUPE_FIELDS("status_tick");
};
struct listener_exited {
  std::uint64_t number = 0;
  TROUPE_FIELDS("listener_exited");
};

} // namespace troupe::actors

TROUPE_MESSAGE_TYPES(troupe_node_proxy, 3890, actors::call_answered, actors::comparison_answered,
                     actors::status_tick, actors::listener_exited)
TROUPE_REGISTER_MESSAGE_TYPES(troupe_node)
TROUPE_REGISTER_MESSAGE_TYPES(troupe_node_proxy)

namespace troupe {

namespace {

template <class Handle, class Message>
void send_anonymously(const Handle& to, Message message) {
#if TROUPE_CAF_MAJOR == 0
  caf::anon_send(to, std::move(message));
#else
  caf::anon_mail(std::move(message)).send(to);
#endif
}

} // namespace

using node_proxy_actor =
    node_admin_handle::extend<caf_message<actors::call_answered>, caf_message<actors::comparison_answered>,
                              caf_message<actors::status_tick>, caf_message<actors::listener_exited>>;

/// Passes its requests to a node. Only an actor's own thread may deliver its promises, so each answer returns
/// to the actor as a message.
class node_proxy : public node_proxy_actor::base {
 public:
  node_proxy(caf::actor_config& config, std::shared_ptr<actors::node_calls> target)
      : node_proxy_actor::base(config), node_(std::move(target)) {}

  const char* name() const override { return "node_handle"; }

  behavior_type make_behavior() override {
    address_->actor = address();
    return {[this](command& cmd) { return submit(cmd, freshness::linearizable); },
            [this](actors::call_answered& answer) { calls_.finish(answer.number, std::move(answer.result)); },
            [this](command& cmd, freshness wanted) { return submit(cmd, wanted); },
            [this](node_call::status) { return node_->status(); },
            [this](node_call::metrics) { return node_->metrics(); },
            [this](node_call::watch_status& call) { add_listener(std::move(call.listener)); },
            [this](node_call::with_state& call) {
              return begin([&](const auto& done) {
                node_->with_state(until_exit(std::move(call.function)), call.wanted, done);
              });
            },
            [this](const node_call::transfer_leadership& call) {
              return begin([&](const auto& done) { node_->transfer_leadership(call.to, done); });
            },
            [this](const node_call::backup& call) {
              return begin([&](const auto& done) { node_->backup(call.file, done); });
            },
            [this](node_call::snapshot) { return begin([&](const auto& done) { node_->snapshot(done); }); },
            [this](const node_call::remove_member& call) {
              return begin([&](const auto& done) { node_->remove_member(call.name, done); });
            },
            [this](node_call::compare_states) {
              node_->compare_states(answer_with<actors::comparison_answered>(++last_number_));
              return comparisons_.add(last_number_, *this);
            },
            [this](actors::comparison_answered& answer) {
              comparisons_.finish(answer.number, std::move(answer.result));
            },
            [this](actors::status_tick) { announce_status(); },
            [this](actors::listener_exited exit) { listeners_.erase(exit.number); }};
  }

  void on_exit() override {
    address_->close();
    functions_->close();
    constexpr auto reason = "the handle has ended before the node has answered";
    calls_.finish_all({outcome::unknown, reason});
    comparisons_.finish_all({.problem = reason});
    listeners_.clear();
  }

 private:
  /// How other threads reach the actor. After its exit they must not, because its system may be gone.
  struct return_address {
    /// Returns false if the actor has exited.
    bool send(auto message) {
      const std::lock_guard lock(mutex);
      const auto receiver = caf::actor_cast<node_proxy_actor>(actor);
      if (receiver)
        send_anonymously(receiver, std::move(message));
      return static_cast<bool>(receiver);
    }
    void close() {
      const std::lock_guard lock(mutex);
      actor = nullptr;
    }

    std::recursive_mutex mutex; ///< `send` may release the last handle, and so make the actor exit
    caf::actor_addr actor;
  };

  /// Once a request has its answer, its function must not run, because what that refers to may be gone.
  struct function_gate {
    void close() {
      const std::lock_guard lock(mutex);
      is_closed = true;
    }

    std::recursive_mutex mutex; ///< held while a function runs
    bool is_closed = false;
  };

  /// The requests that wait for the node. They keep the actor alive.
  template <class Result>
  class pending_requests {
   public:
    caf::typed_response_promise<Result> add(std::uint64_t number, node_proxy& owner) {
      owner_ = owner.ctrl();
      return promises_.emplace_hint(promises_.end(), number, owner.make_response_promise<Result>())->second;
    }
    void finish(std::uint64_t number, Result result) {
      promises_.extract(number).mapped().deliver(std::move(result));
      if (promises_.empty())
        owner_ = nullptr;
    }
    void finish_all(const Result& result) {
      while (!promises_.empty())
        finish(promises_.begin()->first, result);
    }

   private:
    std::map<std::uint64_t, caf::typed_response_promise<Result>> promises_;
    caf::strong_actor_ptr owner_;
  };

  struct watcher {
    status_listener listener;
    std::optional<node_status> announced{}; ///< without indexes
  };

  template <class Answer>
  std::function<void(decltype(Answer::result))> answer_with(std::uint64_t number) {
    return [to = address_, number](auto result) { to->send(Answer{number, std::move(result)}); };
  }
  template <class Start>
  caf::typed_response_promise<reply> begin(Start start) {
    start(answer_with<actors::call_answered>(++last_number_));
    return calls_.add(last_number_, *this);
  }
  caf::typed_response_promise<reply> submit(command& cmd, freshness wanted) {
    return begin([&](const auto& done) { node_->submit_for_actor(std::move(cmd), wanted, done); });
  }

  state_function until_exit(state_function function) const {
    if (!function)
      return nullptr;
    return [gate = functions_, function = std::move(function)](const state_machine& state, log_index index) {
      if (const std::lock_guard lock(gate->mutex); !gate->is_closed)
        function(state, index);
    };
  }

  void add_listener(status_listener listener) {
    if (!listener)
      return;
    if (!std::exchange(is_watching_, true))
      node_->watch_status([to = address_] { return to->send(actors::status_tick{}); });
    listener->attach_functor(
        [to = address_, number = ++last_number_] { to->send(actors::listener_exited{number}); });
    listeners_.emplace(last_number_, watcher{std::move(listener)});
    announce_status();
  }
  void announce_status() {
    const auto current = node_->status();
    for (auto& [number, each] : listeners_)
      if (std::exchange(each.announced, actors::without_indexes(current)) != each.announced)
        send_anonymously(each.listener, current);
    if (current.phase == node_phase::stopped)
      listeners_.clear();
  }

  std::shared_ptr<actors::node_calls> node_;
  std::shared_ptr<return_address> address_ = std::make_shared<return_address>();
  std::shared_ptr<function_gate> functions_ = std::make_shared<function_gate>();
  std::uint64_t last_number_ = 0;
  pending_requests<reply> calls_;
  pending_requests<state_comparison> comparisons_;
  std::map<std::uint64_t, watcher> listeners_;
  bool is_watching_ = false;
};

node_admin_handle actors::spawn_node_proxy(caf::actor_system& system, std::shared_ptr<node_calls> target) {
  return system.spawn<node_proxy>(std::move(target));
}

/// CAF 1.x has one table of types for the whole process. Calling this links the code that fills it.
void add_message_types([[maybe_unused]] caf::actor_system_config& config) {
#if TROUPE_CAF_MAJOR == 0
  config.add_message_type<command>("troupe::command").add_message_type<reply>("troupe::reply");
#endif
}

} // namespace troupe
