#pragma once
// The functions through which a test runs its own CAF actors; see docs/actors.md. They are options of every
// cluster, so this header does not include CAF. A test that sets one also includes <troupe/caf.hpp>.
//
// Each class takes a function, or a lambda without `auto` parameters.

#include "troupe/protocol/random_source.hpp"
#include "troupe/protocol/typed/check.hpp"

#include <any>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

namespace caf {
class actor_system;
class event_based_actor;
} // namespace caf

namespace troupe {
struct node_access;
}

namespace troupe::testkit {

/// Fails the run, from within any actor of a cluster. The actor goes on.
/// @param name  of the property that is broken, without a colon. Shrinking keeps a failure of this name
/// @throws usage_error outside of such an actor
void fail(std::string_view name, std::string_view details);

/// What one start of a node offers to clients.
struct entry_point {
  /// Returns what `on_start` has returned, or the node's own handle if `Gateway` is a type for that.
  /// @throws usage_error if it is neither
  template <class Gateway>
  Gateway as() const {
    if (const auto* const returned = std::any_cast<Gateway>(&gateway))
      return *returned;
    using access = std::conditional_t<true, node_access, Gateway>; // it is incomplete here
    if constexpr (requires(const access& given) { Gateway{given.handle}; })
      return Gateway{static_cast<const access&>(*node).handle};
    else
      throw_wrong_type(typed::name_in_source<Gateway>());
  }
  [[noreturn]] void throw_wrong_type(std::string_view wanted) const;

  std::any gateway{};
  std::string_view gateway_type{};
  std::shared_ptr<const node_access> node{};
};

/// The objects that the clients of one run share: one of each type, created when it is first used.
class shared_models {
 public:
  template <class Model>
  Model& get() {
    auto& found = models_[&tag<Model>];
    if (!found)
      found = std::make_shared<Model>();
    return *static_cast<Model*>(found.get());
  }

 private:
  template <class Model>
  static inline char tag = 0;
  std::map<const void*, std::shared_ptr<void>> models_;
};

namespace signatures {

/// Excludes a wrapper's own copies, and says why another function cannot be used.
template <class Function, class Wrapper>
concept other_than = !std::is_same_v<Function, Wrapper> && !std::is_null_pointer_v<Function>;

template <class Function>
auto function_of(Function function) {
  static_assert(
      requires { std::function{function}; },
      "troupe: on_start, action and final_check need the types of their parameters, so they cannot "
      "be auto. They must also be copyable");
  return std::function{std::move(function)};
}

/// Calls the body of a client actor, which may return a behaviour.
template <class Client, class Function, class... Arguments>
void run_client(Client client, const Function& body, Arguments&&... arguments) {
  if constexpr (std::is_void_v<typename Function::result_type>)
    body(client, std::forward<Arguments>(arguments)...);
  else
    client->become(body(client, std::forward<Arguments>(arguments)...));
}

} // namespace signatures

/// `Gateway(caf::actor_system&, Handle)`, which spawns the actors of a node at each of its starts. `Handle`
/// is a `node_admin_handle`, a `node_handle`, or the `typed_handle` of either. A third parameter gets the
/// node's `replica_id`. Clients get the result, which may have any copyable type, or be `void`.
class start_function {
 public:
  start_function() = default;
  template <signatures::other_than<start_function> Function>
  start_function(Function function) : call_(adapt(signatures::function_of(std::move(function)))) {}

  explicit operator bool() const { return call_ != nullptr; }
  /// Sets the gateway of `started`.
  void operator()(caf::actor_system& system, entry_point& started, replica_id id) const {
    call_(system, started, id);
  }

 private:
  template <class Gateway, class Handle, class... Id>
  static auto adapt(const std::function<Gateway(caf::actor_system&, Handle, Id...)>& spawn) {
    return [spawn](caf::actor_system& system, entry_point& started, [[maybe_unused]] replica_id id) {
      auto node = started.as<std::remove_cvref_t<Handle>>();
      if constexpr (std::is_void_v<Gateway>) {
        spawn(system, std::move(node), static_cast<Id>(id)...);
      } else {
        started.gateway = spawn(system, std::move(node), static_cast<Id>(id)...);
        started.gateway_type = typed::name_in_source<Gateway>();
      }
    };
  }

  std::function<void(caf::actor_system&, entry_point&, replica_id)> call_;
};

/// `void(caf::event_based_actor* client, Gateway, random_source&)`, which is the body of a new client actor.
/// It may return a `caf::behavior` instead. `Gateway` is what `on_start` has returned at one of the nodes, or
/// a type of handle for that node. Each further parameter is a reference to an object that all clients of the
/// run share, and that begins as `Model{}`. All references stay valid during the run.
class action_function {
 public:
  action_function() = default;
  template <signatures::other_than<action_function> Function>
  action_function(Function function) : call_(adapt(signatures::function_of(std::move(function)))) {}

  explicit operator bool() const { return call_ != nullptr; }
  void operator()(caf::event_based_actor* client, const entry_point& node, random_source& rng,
                  shared_models& models) const {
    call_(client, node, rng, models);
  }

 private:
  template <class Result, class Client, class Gateway, class... Model>
  static auto adapt(const std::function<Result(Client, Gateway, random_source&, Model&...)>& body) {
    return [body](Client client, const entry_point& node, random_source& rng,
                  [[maybe_unused]] shared_models& models) {
      signatures::run_client(client, body, node.as<std::remove_cvref_t<Gateway>>(), rng,
                             models.get<std::remove_const_t<Model>>()...);
    };
  }

  std::function<void(caf::event_based_actor*, const entry_point&, random_source&, shared_models&)> call_;
};

/// `void(caf::event_based_actor* client, const std::vector<Gateway>&)`, with the gateways of all members. It
/// is the body of the last client, and otherwise like an `action_function`.
class final_check_function {
 public:
  final_check_function() = default;
  template <signatures::other_than<final_check_function> Function>
  final_check_function(Function function) : call_(adapt(signatures::function_of(std::move(function)))) {}

  explicit operator bool() const { return call_ != nullptr; }
  void operator()(caf::event_based_actor* client, const std::vector<entry_point>& nodes,
                  shared_models& models) const {
    call_(client, nodes, models);
  }

 private:
  template <class Result, class Client, class Gateways, class... Model>
  static auto adapt(const std::function<Result(Client, Gateways, Model&...)>& body) {
    return [body](Client client, const std::vector<entry_point>& nodes, shared_models& models) {
      using list = std::remove_cvref_t<Gateways>;
      struct kept {
        list gateways;
      };
      auto& gateways = models.get<kept>().gateways;
      for (const auto& node : nodes)
        gateways.push_back(node.as<typename list::value_type>());
      signatures::run_client(client, body, gateways, models.get<std::remove_const_t<Model>>()...);
    };
  }

  std::function<void(caf::event_based_actor*, const std::vector<entry_point>&, shared_models&)> call_;
};

} // namespace troupe::testkit
