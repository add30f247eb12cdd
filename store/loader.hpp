#pragma once
// Parses the output of snapshot_serializer incrementally, as chunks arrive.

#include "protocol/raft/snapshot_reader.hpp"
#include "protocol/snapshot_text.hpp"
#include "store/call.hpp"

namespace troupe::kv {

class loader final : public raft::snapshot_reader {
 public:
  std::optional<std::string> read(std::string_view data, bool is_all) override;
  wall_time time() const override { return all_.around.now; }
  /// Precondition: the whole snapshot was read without error.
  databases& result() { return all_; }

 private:
  void read_head();
  void read_item();
  void read_script();
  void read_library();
  void read_watch_marker();
  void read_touched_version();
  void read_limits();
  void read_member();
  void finish_item();

  databases all_;
  snapshot_text in_;
  bool has_head_ = false;
  bool has_end_ = false;
  std::optional<std::size_t> last_touched_; ///< the database of the latest `touched` record

  std::size_t database_ = 0; ///< the database of the current or most recent item
  name key_;
  item item_;
  std::uint64_t members_left_ = 0;
};

} // namespace troupe::kv
