#pragma once
// A `test_cluster` whose state machine is a struct. See docs/library.md.
//
//   troupe::testkit::typed_cluster<counter> cluster;
//   const auto added = cluster.execute(add{5});
//   cluster.crash_leader();
//   assert(added && cluster.execute(get{}) == 5);

#include "troupe/actors/node/typed_result.hpp"
#include "troupe/testkit/cluster/api/typed_check.hpp"
#include "troupe/testkit/cluster/test_cluster.hpp"

namespace troupe::testkit {

/// Adapts a function that takes a `const State&`, and returns what is wrong with it, or nullopt. The result
/// is for `cluster_options::invariant`.
template <class State, class Function>
state_invariant invariant_of(Function check) {
  return [check = std::move(check)](state_machine& machine) -> std::optional<std::string> {
    return std::invoke(check, state_of<State>(machine));
  };
}

/// Turns what `test_cluster::execute` has returned into the reply of a node.
reply reply_of(const test_cluster& cluster, const command& sent, std::optional<std::string> value,
               bool is_read);
/// Removes the default of `make_state`.
/// @throws usage_error for course replicas, whose commands are text
cluster_options without_default_state(cluster_options options);

/// It has all functions of `test_cluster`, and types those that take a command or show a state. After
/// `restart` with another struct, name that one as their template argument, as in
/// `execute<counter_v2>(reset{})`.
template <class State>
class typed_cluster : public test_cluster {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);

 public:
  /// `make_state` is optional. It must create a `typed_machine<State>`. `version` is raised to the highest
  /// one that the types declare.
  explicit typed_cluster(cluster_options options = {})
      : test_cluster(typed::with_program<State>(without_default_state(std::move(options)))) {}

  /// Submits a command, and runs until it has a result.
  template <class Program = State, class Command>
  result_of<Program, Command> execute(const Command& cmd, duration timeout = std::chrono::seconds(30)) {
    const auto sent = encode_command<Program>(cmd);
    auto value = test_cluster::execute(sent, timeout);
    return decode_reply<Program, Command>(
        sent, reply_of(*this, sent, std::move(value), !typed::has_apply<Program, Command>));
  }
  template <class Program = State, class Command>
  result_of<Program, Command> read_stale(replica_id at, const Command& cmd) {
    const auto sent = encode_command<Program>(cmd);
    typed::require_read<Program, Command>();
    return decode_reply<Program, Command>(sent, test_cluster::read_stale(at, sent));
  }
  /// The same without running the cluster.
  /// @param on_result  gets a `result_of<State, Command>`, and optionally the `reply`, like a
  /// `reply_callback`
  template <class Program = State, class Command, typed::result_callback<Program, Command> Callback>
  void read_stale(replica_id at, const Command& cmd, Callback on_result) {
    const auto sent = encode_command<Program>(cmd);
    typed::require_read<Program, Command>();
    test_cluster::read_stale(at, sent, decoding<Program, Command>(sent, std::move(on_result)));
  }

  /// A request of this cluster, which knows the type of its reply.
  template <class Program, class Command>
  struct ticket {
    request_number number;
    operator request_number() const { return number; }
  };
  /// Sends a request without waiting, like `test_cluster::submit`.
  template <class Program = State, class Command>
  ticket<Program, Command> submit(const Command& cmd, replica_id client = first_client,
                                  replica_id to = no_replica) {
    return {test_cluster::submit(encode_command<Program>(cmd), client, to)};
  }
  /// The same with a callback, as for `read_stale`.
  template <class Program = State, class Command, typed::result_callback<Program, Command> Callback>
  ticket<Program, Command> submit(const Command& cmd, Callback on_result, replica_id client = first_client,
                                  replica_id to = no_replica) {
    const auto sent = encode_command<Program>(cmd);
    return {test_cluster::submit(sent, decoding<Program, Command>(sent, std::move(on_result)), client, to)};
  }
  /// Returns the result of a request, or nullopt while it is pending.
  template <class Program, class Command>
  std::optional<result_of<Program, Command>> result(ticket<Program, Command> submitted) const {
    const auto received = reply_of(request(submitted));
    if (!received)
      return std::nullopt;
    return decode_reply<Program, Command>(request(submitted).command, *received);
  }

  template <class Program = State>
  const Program& state(replica_id id) const {
    return state_of<Program>(test_cluster::state(id));
  }
  /// @param function  gets a `const State&`, and optionally the `log_index` of its last entry
  template <class Program = State, class Function>
  reply with_state(replica_id at, Function function, freshness wanted = freshness::linearizable) {
    return test_cluster::with_state(at, typed::on_typed_state<Program>(std::move(function)), wanted);
  }
  template <class Program = State, class Function>
  void with_state(replica_id at, Function function, reply_callback on_reply,
                  freshness wanted = freshness::linearizable) {
    test_cluster::with_state(at, typed::on_typed_state<Program>(std::move(function)), std::move(on_reply),
                             wanted);
  }

  using test_cluster::restart;
  /// Restarts a node with this struct.
  template <class Program>
  void restart(replica_id id, std::uint32_t version = version_of<Program>()) {
    test_cluster::restart(id, make_typed_machine<Program>, version);
  }

  template <class Program = State>
  typed_loaded_state<Program> load_directory(replica_id id) {
    return typed_loaded_state<Program>(test_cluster::load_directory(id));
  }
  template <class Program = State>
  typed_loaded_state<Program> load_backup(const std::string& file) const {
    return typed_loaded_state<Program>(test_cluster::load_backup(file));
  }

 private:
  template <class Program, class Command, class Callback>
  static reply_callback decoding(const command& sent, Callback on_result) {
    return [sent, next = std::move(on_result)](const reply& received) mutable {
      typed::deliver<Program, Command>(next, sent, received);
    };
  }
};

} // namespace troupe::testkit
