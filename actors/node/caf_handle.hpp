#pragma once
// Lets the actors of your own CAF application use a `troupe::node`. docs/examples/caf_client.cpp shows its
// use:
//
//   const auto handle = troupe::spawn_handle(system, node);
//   self->request(handle, 15s, troupe::command{"GET", "key"}).then([](const troupe::reply& result) { ... });

#include "troupe/actors/node/node.hpp"

#include <caf/actor_system.hpp>
#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>

#include <tuple>

#if !__has_include(<caf/anon_mail.hpp>) // CAF 0.17
#include <caf/meta/load_callback.hpp>
#include <caf/meta/type_name.hpp>
#endif

namespace troupe {

/// The signature of a request, and that of a message without an answer.
#if __has_include(<caf/anon_mail.hpp>)
template <class Request, class Response>
using caf_request = caf::result<Response>(Request);
template <class Message>
using caf_message = caf::result<void>(Message);
using caf_request_with_freshness = caf::result<reply>(command, freshness);
#else
template <class Request, class Response>
using caf_request = typename caf::replies_to<Request>::template with<Response>;
template <class Message>
using caf_message = caf::reacts_to<Message>;
using caf_request_with_freshness = caf::replies_to<command, freshness>::with<reply>;
#endif

/// An actor of yours that is sent the status of a node.
using status_listener = caf::typed_actor<caf_message<node_status>>;

/// The messages of a `node_admin_handle`. The function of `node` that has the same name describes each.
namespace node_call {

struct status {};
struct metrics {};
/// The listener is sent the status now and after each change, like `node_options::on_status`. The handle
/// keeps it alive until the node stops, or one of the two actors exits.
struct watch_status {
  status_listener listener;
};
/// The function runs on the state machine's thread, so it must not touch the state of your actor. It never
/// runs after the request has been answered.
struct with_state {
  state_function function;
  freshness wanted = freshness::linearizable;
};
struct transfer_leadership {
  std::string to{};
};
struct backup {
  std::filesystem::path file;
};
struct snapshot {};
struct remove_member {
  std::string name;
};
struct compare_states {};

} // namespace node_call

/// An actor that answers each command with the result of `node::submit`. CAF's `publish` makes it serve other
/// processes. CAF does not authenticate those, so whoever reaches that port can submit any command.
using node_handle = caf::typed_actor<caf_request<command, reply>>;

/// An actor that offers the whole node, within its process. It converts to a `node_handle`. It also
/// takes a command together with a `freshness`, as `node::submit` does.
using node_admin_handle = node_handle::extend<
    caf_request_with_freshness, caf_request<node_call::status, node_status>,
    caf_message<node_call::watch_status>, caf_request<node_call::with_state, reply>,
    caf_request<node_call::transfer_leadership, reply>, caf_request<node_call::backup, reply>,
    caf_request<node_call::snapshot, reply>, caf_request<node_call::remove_member, reply>,
    caf_request<node_call::compare_states, state_comparison>, caf_request<node_call::metrics, node_metrics>>;

/// Carries a handle through the test kit's headers, which do not include CAF.
struct node_access {
  node_admin_handle handle;
};

/// Spawns an actor in your system that submits commands to the node, in the order in which it gets them. It
/// ends when no handle to it is left, and no request is pending. If it is told to exit, it answers the
/// pending requests at once with `unknown`. It may outlive the node, and then answers with `no_effect`.
///
/// It must end before its actor system does, as all actors do by default.
///
/// The node answers within its own `timeout`, so give `request` a longer one. A write that CAF has timed out
/// may still be executed.
node_handle spawn_handle(caf::actor_system& system, const node& target);
/// The same, with all calls of the node.
node_admin_handle spawn_admin_handle(caf::actor_system& system, const node& target);

/// Makes `command` and `reply` known to CAF. Call it in each process that publishes a `node_handle` or
/// connects to one, before you create the actor system.
void add_message_types(caf::actor_system_config& config);

// ---- how CAF serializes a command and a reply

/// Serializes a value by way of a simpler one.
/// @param load  makes the value from that, and returns false if it is invalid
template <class Inspector, class Wire, class Load>
auto inspect_as(Inspector& inspector, const char* name, Wire wire, Load load) {
#if __has_include(<caf/anon_mail.hpp>)
  if constexpr (Inspector::is_loading)
    return inspector.apply(wire) && load(wire);
  else
    return static_cast<void>(name), inspector.apply(wire);
#else
  return inspector(caf::meta::type_name(name), wire, caf::meta::load_callback([&] {
                     return load(wire) ? caf::error() : caf::make_error(caf::sec::invalid_argument);
                   }));
#endif
}

template <class Inspector>
auto inspect(Inspector& inspector, command& cmd) {
  return inspect_as(inspector, "troupe::command",
                    std::vector<std::string>(cmd.args().begin(), cmd.args().end()),
                    [&](const std::vector<std::string>& words) {
                      cmd = command(std::vector<std::string_view>(words.begin(), words.end()));
                      return true;
                    });
}

template <class Inspector>
auto inspect(Inspector& inspector, reply& result) {
  using fields = std::tuple<std::uint8_t, std::string, std::string, std::uint64_t>;
  return inspect_as(inspector, "troupe::reply",
                    fields(static_cast<std::uint8_t>(result.outcome), result.value, result.mid, result.index),
                    [&](fields& wire) {
                      auto& [code, value, mid, index] = wire;
                      result = {static_cast<outcome>(code), std::move(value), std::move(mid), index};
                      return result.outcome <= outcome::unknown;
                    });
}

} // namespace troupe

// These stay within one process, so CAF need not serialize them.
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_status)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::state_comparison)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::status)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::watch_status)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::with_state)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::transfer_leadership)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::backup)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::snapshot)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::remove_member)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::compare_states)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::freshness)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_call::metrics)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::node_metrics)

#if __has_include(<caf/anon_mail.hpp>)
// The first two ids travel between processes, so they must not change.
CAF_BEGIN_TYPE_ID_BLOCK(troupe_node, 3870)
CAF_ADD_TYPE_ID(troupe_node, (troupe::command))
CAF_ADD_TYPE_ID(troupe_node, (troupe::reply))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_status))
CAF_ADD_TYPE_ID(troupe_node, (troupe::state_comparison))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::status))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::watch_status))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::with_state))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::transfer_leadership))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::backup))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::snapshot))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::remove_member))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::compare_states))
CAF_ADD_TYPE_ID(troupe_node, (troupe::freshness))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_call::metrics))
CAF_ADD_TYPE_ID(troupe_node, (troupe::node_metrics))
CAF_END_TYPE_ID_BLOCK(troupe_node)
#endif
