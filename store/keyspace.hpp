#pragma once
// The replicated state machine: 16 databases and the Redis command set.

#include "protocol/state_machine.hpp"
#include "store/call.hpp"
#include "store/saver.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>

namespace troupe::kv {

/// Executes the commands registered in commands.hpp. Replies are RESP3; see reply.hpp.
class keyspace final : public troupe::state_machine {
 public:
  /// @param mode  `utf8` rejects commands that could split a character; needed when the state is sent as JSON
  /// @param max_version  the latest command set version that this node supports
  explicit keyspace(contents c = contents::bytes, std::uint32_t known = newest_version) : known_(known) {
    all_.what = c;
    all_.version = known;
  }

  bool is_read(const troupe::command& c) const override;
  std::string apply(const troupe::command& c, const occasion& o) override;
  std::string read(const troupe::command& c, wall_time now) override;
  bool waits_for_time(const troupe::command& c, wall_time now) const override;
  wall_time next_change() const override;
  void pass_time(wall_time now) override;
  void set_unix_offset(std::chrono::milliseconds offset) override { all_.around.offset = {offset.count()}; }

  std::uint32_t known_version() const override { return known_; }
  void use_version(std::uint32_t v) override { all_.version = std::min(v, known_); }

  void begin_saving() override;
  bool save_some(std::string& out, std::size_t bytes) override;
  std::unique_ptr<raft::snapshot_reader> make_reader() const override;
  void install(raft::snapshot_reader& r) override;
  void free_some() override;
  std::uint64_t digest() const override;

  /// The observer must outlive the keyspace.
  void tell(kv::listener& l) { all_.around.listener = &l; }
  holding held_by(std::size_t database, std::string_view key) const;

  /// Estimated memory usage of keys, values, scripts and libraries.
  std::size_t used_bytes() const;
  /// Read-only access, for INFO.
  const databases& all() const { return all_; }

 private:
  std::string execute(const troupe::command& request, bool may_write, bool needs_reply);
  void give_up_saving();
  void free_elements(std::size_t most);

  std::uint32_t known_;
  databases all_;
  std::unique_ptr<saver> saver_;
  std::uint64_t reads_ = 0;
};

} // namespace troupe::kv
