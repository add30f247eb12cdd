#pragma once
// The replicated state machine: 16 databases and the Redis command set.

#include "protocol/state_machine.hpp"
#include "store/command_context.hpp"
#include "store/snapshot_serializer.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>

namespace troupe::store {

/// Executes the commands registered in commands.hpp. Replies are RESP3; see reply.hpp.
class keyspace final : public troupe::state_machine {
 public:
  /// @param mode  `utf8` rejects commands that could split a character; needed when the state is sent as JSON
  /// @param max_version  the latest command set version that this node supports
  explicit keyspace(string_mode mode = string_mode::bytes, std::uint32_t max_version = latest_command_version)
      : max_version_(max_version) {
    state_.mode = mode;
    state_.version = max_version;
  }

  bool is_read(const troupe::command& request) const override;
  std::string apply(const troupe::command& request, const apply_context& context) override;
  std::string read(const troupe::command& request, wall_time now) override;
  bool needs_expiry(const troupe::command& request, wall_time now) const override;
  wall_time next_expiry() const override;
  void advance_time(wall_time now) override;
  void set_unix_offset(std::chrono::milliseconds offset) override { state_.shared.offset = {offset.count()}; }

  std::uint32_t supported_version() const override { return max_version_; }
  void use_version(std::uint32_t version) override { state_.version = std::min(version, max_version_); }

  void begin_snapshot() override;
  bool write_snapshot_chunk(std::string& out, std::size_t bytes) override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  void load_snapshot(raft::snapshot_reader& reader) override;
  void lazy_free_step() override;
  std::uint64_t checksum() const override;

  /// The observer must outlive the keyspace.
  void set_observer(store::keyspace_observer& observer) { state_.shared.observer = &observer; }
  /// Describes a key without executing a command. The type is empty if the key is missing or expired.
  key_info peek(std::size_t database, std::string_view key) const;

  /// Estimated memory usage of keys, values, scripts and libraries.
  std::size_t used_bytes() const;
  /// Read-only access, for INFO.
  const keyspace_state& state() const { return state_; }

 private:
  std::string execute_request(const troupe::command& request, bool may_write, bool needs_reply);
  void release_snapshot();
  void expire_and_free(std::size_t max_count);

  std::uint32_t max_version_;
  keyspace_state state_;
  std::unique_ptr<snapshot_serializer> serializer_;
  std::uint64_t read_count_ = 0;
};

} // namespace troupe::store
