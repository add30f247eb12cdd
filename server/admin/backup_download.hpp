#pragma once
// The client side of TROUPE BACKUP.

#include "protocol/stable_hasher.hpp"
#include "protocol/state_machine.hpp"
#include "server/admin/admin_client.hpp"
#include "server/cluster/backup_stream.hpp"

namespace troupe::admin {

/// Reads from the socket only when it is asked for data, so a slow disk slows the node's transfer down. All
/// errors are std::runtime_errors that name the node.
class backup_download final : public snapshot_writer {
 public:
  /// Returns once the node has taken its view of the data.
  explicit backup_download(const endpoint& node);

  const cluster::backup_header& header() const { return header_; }
  /// Throws instead of returning true if the data does not have the node's checksum.
  bool write_chunk(std::string& out, std::size_t bytes) override;
  /// Tells the cluster that the backup is stored and verified, for its metric. Only warns if that fails.
  void confirm() const;

 private:
  cluster::backup_part receive_part(std::size_t max_bytes);
  void check_unfinished_part(std::size_t max_bytes) const;

  endpoint address_;
  admin_client node_;
  std::string input_;
  std::chrono::steady_clock::time_point started_at_ = std::chrono::steady_clock::now();
  cluster::backup_header header_;
  stable_hasher hasher_;
};

} // namespace troupe::admin
