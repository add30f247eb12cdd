#pragma once
// Saves and loads a snapshot in one step, for the state machines that do not work in parts.

#include "protocol/snapshot_format.hpp"
#include "protocol/state_machine.hpp"

#include <utility>

namespace troupe {

class whole_snapshot_writer final : public snapshot_writer {
 public:
  explicit whole_snapshot_writer(std::string snapshot) : data_(std::move(snapshot)) {}

  bool write_chunk(std::string& out, std::size_t bytes) override {
    const auto chunk = std::string_view(data_).substr(offset_, bytes);
    out += chunk;
    offset_ += chunk.size();
    return offset_ == data_.size();
  }

 private:
  std::string data_;
  std::size_t offset_ = 0;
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
