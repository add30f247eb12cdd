#pragma once
// Complete replicas in one process, on real time, without sockets or disk. Peer messages are passed without
// serialization.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace troupe::bench {

struct cluster_config {
  std::size_t replicas = 3;
  std::size_t clients = 256;
  std::size_t value_bytes = 256;
  std::size_t keys = 10'000;
  std::size_t snapshot_after_bytes = 64 << 20; ///< bytes of log entries; 0 disables snapshots
};

/// A cluster with a stable leader. All replicas run on the thread that calls `poll`.
class in_process_cluster {
 public:
  /// Called with the client and the number of each completed request.
  using completion_callback = std::function<void(std::size_t client, std::size_t number)>;

  /// @throws bench_failed if no leader is elected within 30 s
  explicit in_process_cluster(const cluster_config& config);
  ~in_process_cluster();
  in_process_cluster(const in_process_cluster&) = delete;
  in_process_cluster& operator=(const in_process_cluster&) = delete;

  void on_completed(completion_callback callback);
  /// `number` must be unique per request.
  void put(std::size_t client, std::size_t number);
  void get(std::size_t client, std::size_t number);
  /// Lets every replica process its pending messages.
  /// @throws bench_failed if a request failed or was redirected
  void poll();
  /// The number of peer messages so far.
  std::uint64_t messages() const;

 private:
  class member;
  class impl;
  std::unique_ptr<impl> impl_;
};

} // namespace troupe::bench
