#pragma once

#include "actors/node/metrics.hpp"
#include "protocol/typed/program.hpp"

#include <mutex>

namespace troupe::actors {

/// Where the actors and the host of a node record its metrics, apart from the status and the pending bytes.
/// Thread-safe. Under load, nearly all updates come from the applier's thread.
class node_meters {
 public:
  void update(const auto& change) {
    const std::lock_guard lock(mutex_);
    change(metrics_);
  }
  /// @param kind  `&node_metrics::writes` or `&node_metrics::reads`; null for a call that is no command
  void on_answer(request_metrics node_metrics::*kind, const reply& answer, duration latency) {
    if (kind == nullptr)
      return;
    const auto result = answer.value == typed::refusal ? outcome::no_effect : answer.outcome;
    const std::lock_guard lock(mutex_);
    auto& requests = metrics_.*kind;
    ++(result == outcome::ok          ? requests.ok
       : result == outcome::no_effect ? requests.no_effect
                                      : requests.unknown);
    if (result == outcome::ok)
      requests.latency.add(latency);
  }
  node_metrics read(node_status status, std::uint64_t pending_bytes) const {
    std::unique_lock lock(mutex_);
    auto copy = metrics_;
    lock.unlock();
    copy.status = std::move(status);
    copy.pending_bytes = pending_bytes;
    return copy;
  }

 private:
  mutable std::mutex mutex_;
  node_metrics metrics_;
};

} // namespace troupe::actors
