#pragma once
// Mailbox depths, for batching and backpressure. CAF does not expose them to other threads.

#include <array>
#include <atomic>
#include <cstddef>
#include <memory>

namespace troupe::actors {

/// The actors of a node. `network` faces clients. In a course replica it also faces peers, and there is no
/// `peer_network`. Only a `troupe::node` has the last two.
enum class actor_kind : unsigned char { network, peer_network, router, raft, log_store, applier, supervisor };
inline constexpr std::size_t actor_kind_count = 7;

/// The depth of one mailbox. Includes messages that a terminated actor never processed. Aligned to a cache
/// line, because different threads update the gauges.
struct alignas(64) mailbox_gauge {
  std::atomic<std::size_t> depth{0};
};

/// The number of messages queued for each actor.
struct mailbox_depths {
  std::size_t network = 0;
  std::size_t peer_network = 0;
  std::size_t router = 0;
  std::size_t raft = 0;
  std::size_t log_store = 0;
  std::size_t total() const { return network + peer_network + router + raft + log_store; }
};

/// The gauges of one node. Thread-safe.
class mailbox_gauges {
 public:
  std::shared_ptr<mailbox_gauge> of(actor_kind kind) const {
    return {gauges_, &(*gauges_)[static_cast<std::size_t>(kind)]};
  }
  std::size_t depth(actor_kind kind) const {
    return (*gauges_)[static_cast<std::size_t>(kind)].depth.load(std::memory_order_relaxed);
  }
  mailbox_depths depths() const {
    return {depth(actor_kind::network), depth(actor_kind::peer_network), depth(actor_kind::router),
            depth(actor_kind::raft), depth(actor_kind::log_store)};
  }

 private:
  using array = std::array<mailbox_gauge, actor_kind_count>;
  std::shared_ptr<array> gauges_ = std::make_shared<array>();
};

} // namespace troupe::actors
