#pragma once
// Saves and loads a snapshot in one step, for the state machines that do not work in parts.

#include "troupe/protocol/snapshot_format.hpp"
#include "troupe/protocol/state_machine.hpp"

#include <utility>
#include <vector>

namespace troupe {

class whole_snapshot_writer final : public snapshot_writer {
 public:
  /// @param blocks  the parts of the snapshot. Each is freed once it has been written
  explicit whole_snapshot_writer(std::vector<std::string> blocks) : blocks_(std::move(blocks)) {}

  bool write_chunk(std::string& out, std::size_t bytes) override {
    for (; block_ < blocks_.size(); ++block_, offset_ = 0) {
      const auto chunk = std::string_view(blocks_[block_]).substr(offset_, bytes);
      out += chunk;
      bytes -= chunk.size();
      offset_ += chunk.size();
      if (offset_ < blocks_[block_].size())
        return false;
      std::string().swap(blocks_[block_]);
    }
    return true;
  }

 private:
  std::vector<std::string> blocks_;
  std::size_t block_ = 0, offset_ = 0;
};

class whole_snapshot_reader : public raft::snapshot_reader {
 public:
  std::optional<std::string> read(std::string_view chunk, bool is_last) final {
    data_.append(chunk);
    return is_last ? load(data_.view()) : std::nullopt;
  }

 private:
  /// Returns a one-line error, or nullopt.
  virtual std::optional<std::string> load(std::string_view snapshot) = 0;

  snapshot_buffer data_;
};

} // namespace troupe
