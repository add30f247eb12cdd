#pragma once
// Lets CAF actors send typed commands. The messages remain `command` and `reply`, so CAF needs no id for your
// types, and a published handle serves typed commands too.
//
//   const auto bank = troupe::spawn_handle(system, node);
//   troupe::ask(self, bank, balance{"bob"}).then([](std::expected<std::uint64_t, troupe::failure> amount) {
//   ... });

#include "troupe/actors/node/caf_handle.hpp"
#include "troupe/actors/node/typed_node.hpp"

#include <caf/error.hpp>

namespace troupe {

/// A `node_handle` or a `node_admin_handle` that knows the state of its node. To get one for a handle from
/// another process, write `typed_handle<State>{handle}`.
template <class State, class Handle = node_handle>
struct typed_handle {
  Handle actor;

  operator const Handle&() const { return actor; }
  operator typed_handle<State>() const requires(!std::is_same_v<Handle, node_handle>) { return {actor}; }
};
template <class State>
using typed_admin_handle = typed_handle<State, node_admin_handle>;

template <class State>
typed_handle<State> spawn_handle(caf::actor_system& system, const typed_node<State>& target) {
  return {spawn_handle(system, static_cast<const node&>(target))};
}
template <class State>
typed_admin_handle<State> spawn_admin_handle(caf::actor_system& system, const typed_node<State>& target) {
  return {spawn_admin_handle(system, static_cast<const node&>(target))};
}

/// A request that has been sent. Call one of its functions at once. The callback gets a
/// `result_of<State, Command>`, once, and optionally the `const reply&`. It may be move-only. An error of
/// CAF, such as a timeout or a lost connection, becomes a `failure`.
template <class State, class Command, class Response>
class [[nodiscard]] typed_request {
 public:
  typed_request(command sent, Response response) : sent_(std::move(sent)), response_(std::move(response)) {}

  /// For an event-based actor, which handles other messages meanwhile.
  template <class Callback>
  void then(Callback on_result) && {
    std::apply([&](auto... handlers) { std::move(response_).then(std::move(handlers)...); },
               handlers(std::move(on_result)));
  }
  /// For an event-based actor, which handles nothing else meanwhile.
  template <class Callback>
  void await(Callback on_result) && {
    std::apply([&](auto... handlers) { std::move(response_).await(std::move(handlers)...); },
               handlers(std::move(on_result)));
  }
  /// For a blocking actor, such as `caf::scoped_actor`. Waits for the result.
  result_of<State, Command> get() && {
    result_of<State, Command> result;
    std::apply([&](auto... handlers) { std::move(response_).receive(std::move(handlers)...); },
               handlers([&](result_of<State, Command> received) { result = std::move(received); }));
    return result;
  }

 private:
  template <class Callback>
  auto handlers(Callback on_result) {
    const auto shared = std::make_shared<Callback>(std::move(on_result)); // CAF 0.17 copies its handlers
    static constexpr auto if_lost = typed::has_apply<State, Command> ? outcome::unknown : outcome::no_effect;
    const auto on_reply = [shared, sent = sent_](const reply& received) {
      typed::deliver<State, Command>(*shared, sent, received);
    };
    return std::tuple(on_reply, [on_reply](caf::error& error) {
      on_reply({if_lost, "CAF has no reply: " + to_string(error)});
    });
  }

  command sent_;
  Response response_;
};

namespace typed {

inline constexpr std::chrono::seconds default_ask_timeout{15};

template <class State, class Command, class Self, class Handle, class... Freshness>
auto send_request(const Self& self, const Handle& target, std::chrono::milliseconds timeout,
                  const Command& cmd, Freshness... wanted) {
  const auto sent = encode_command<State>(cmd);
#if __has_include(<caf/anon_mail.hpp>)
  auto response = self->mail(sent, wanted...).request(target, timeout);
#else
  auto response = self->request(target, timeout, sent, wanted...);
#endif
  return typed_request<State, Command, decltype(response)>(sent, std::move(response));
}

} // namespace typed

/// Sends a command from the actor `self`, which may also be a `caf::scoped_actor`.
/// @param timeout  must be longer than the node's own. A write that CAF has timed out may still be executed
template <class Self, class State, class Handle, class Command>
auto ask(const Self& self, const typed_handle<State, Handle>& target, const Command& cmd,
         std::chrono::milliseconds timeout = typed::default_ask_timeout) {
  return typed::send_request<State>(self, target.actor, timeout, cmd);
}
/// The same for a read, which may be stale.
template <class Self, class State, class Command>
auto ask(const Self& self, const typed_admin_handle<State>& target, const Command& cmd, freshness wanted,
         std::chrono::milliseconds timeout = typed::default_ask_timeout) {
  typed::require_read<State, Command>();
  return typed::send_request<State>(self, target.actor, timeout, cmd, wanted);
}

} // namespace troupe
