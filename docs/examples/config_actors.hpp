#pragma once
// The two actors that run beside each node of the configuration store. They are the same in a test
// (config_test.cpp) and in a real process (config_node.cpp).

#include "config_messages.hpp"

namespace cfg {

using store_handle = troupe::typed_admin_handle<store>;

/// Tells the watchers of one node about its changes, in batches.
class notifier : public caf::event_based_actor {
 public:
  notifier(caf::actor_config& config, store_handle node)
      : event_based_actor(config), node_(std::move(node)) {}

  caf::behavior make_behavior() override {
    observe_store();
    return {[this](subscribe) { observe_store(); },
            [this](const add_watch& request) {
              watchers_.push_back(request.watcher.address());
              return published_;
            },
            [this](const setting& change) {
              if (batch_.settings.empty())
                remind(this, 10ms, flush{});
              batch_.settings.push_back(change);
            },
            [this](flush) { publish_batch(); },
            [this](const listing& all) {
              batch_ = {};
              published_ = all;
              tell_watchers(all);
            }};
  }

 protected:
  /// No entry is applied while the function runs, so the changes begin where the listing ends.
  void observe_store() {
    const auto attach = [self = caf::actor(this)](const troupe::state_machine& machine, troupe::log_index) {
      const auto& state = troupe::state_of<store>(machine);
      const auto forward = [self](const auto& news) { tell(self, news); };
      *state.observer = {forward, forward};
      forward(state.all);
    };
    call(this, node_.actor, troupe::node_call::with_state{attach, troupe::freshness::stale})
        .then(
            [this](const troupe::reply& received) {
              if (received.outcome != troupe::outcome::ok)
                remind(this, 1s, subscribe{});
            },
            [this](caf::error&) { remind(this, 1s, subscribe{}); });
  }
  void publish_batch() {
    for (const auto& change : batch_.settings)
      published_.add(change);
    tell_watchers(std::exchange(batch_, {}));
  }
  void tell_watchers(const auto& news) {
    std::erase_if(watchers_, [](const auto& address) { return !caf::actor_cast<caf::actor>(address); });
    for (const auto& address : watchers_)
      if (const auto watcher = caf::actor_cast<caf::actor>(address))
        tell(watcher, news);
  }

  store_handle node_;
  std::vector<caf::actor_addr> watchers_;
  listing published_; ///< what the watchers know
  changes batch_;     ///< what they do not know yet
};

/// Serves the requests `put`, `get` and `add_watch`. The notifier ends with it.
class gateway : public caf::event_based_actor {
 public:
  gateway(caf::actor_config& config, store_handle node, caf::actor watches)
      : event_based_actor(config), node_(std::move(node)), notifier_(std::move(watches)) {}

  caf::behavior make_behavior() override {
    link_to(notifier_);
    return {[this](const put& cmd) { submit(cmd, make_response_promise()); },
            [this](const get& cmd) { submit(cmd, make_response_promise()); },
            [this](const add_watch& request) { make_response_promise().delegate(notifier_, request); }};
  }

 protected:
  /// Repeats a command only if it has certainly had no effect.
  template <class Command>
  void submit(const Command& cmd, caf::response_promise promise, int retries = 2) {
    troupe::ask(this, node_, cmd).then([=, this](auto result, const troupe::reply& received) mutable {
      if (received.outcome == troupe::outcome::no_effect && retries > 0)
        submit(cmd, promise, retries - 1);
      else
        promise.deliver(answer{std::move(result), received.mid, received.index});
    });
  }

  store_handle node_;
  caf::actor notifier_;
};

/// Spawns the actors of one node, and returns its gateway.
inline caf::actor spawn_actors(caf::actor_system& system, const store_handle& node) {
  return system.spawn<gateway>(node, system.spawn<notifier>(node));
}

} // namespace cfg
