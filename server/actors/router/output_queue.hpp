#pragma once
// How the router's components hand their results to the actor, which alone sends messages.

#include "server/cluster/log_payload.hpp"
#include "server/cluster/outcome.hpp"

#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::actors {

/// A write of the node itself. It has the same path and guarantees as the write of a client.
struct own_write {
  cluster::operation operation;
};

/// How the request of a `requesters::shard_coordinator` has ended.
struct coordinator_reply {
  std::uint64_t id = 0;
  cluster::typed_reply reply;
};

/// The front end must get the node's status now, instead of with the periodic update.
struct status_changed {};

/// The node must not continue.
struct stop_node {
  std::string reason;
  /// A moment's delay lets clients get their replies, and peers the last report.
  bool is_delayed = false;
};

/// What a component has produced since the actor last asked. The types say all that it can cause.
template <class... Outputs>
class output_queue {
 public:
  void push(std::variant<Outputs...> output) { outputs_.push_back(std::move(output)); }

  /// Passes each output to `receiver`, in order, and removes it. The receiver must not cause a `push`.
  template <class Receiver>
  void drain(const Receiver& receiver) {
    for (auto& output : outputs_)
      std::visit(receiver, output);
    outputs_.clear();
  }

 private:
  std::vector<std::variant<Outputs...>> outputs_;
};

} // namespace troupe::actors
