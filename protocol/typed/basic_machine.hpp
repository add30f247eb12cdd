#pragma once
// The part of `typed_machine` that does not depend on the user's types.

#include "troupe/protocol/state_machine.hpp"
#include "troupe/protocol/typed/program.hpp"

namespace troupe::typed {

class basic_machine : public state_machine {
 public:
  bool is_read(const command& cmd) const final;
  std::string apply(const command& cmd, const apply_context& context) final;
  std::string read(const command& cmd, wall_time now) final;
  std::string unreadable_entry() const final;
  const basic_machine* as_typed() const final { return this; }

  std::unique_ptr<snapshot_writer> take_snapshot() final;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const final;
  void load_snapshot(raft::snapshot_reader& parsed) final;

  const program& described() const { return *program_; }
  /// The version of the last write, for which a snapshot is encoded.
  std::uint32_t version() const { return version_; }
  /// Makes the changes that the versions up to this one declare, as the first write of a version does.
  void upgrade_to(std::uint32_t version);
  /// Returns the machine, or null if it runs another program or is not typed.
  static const basic_machine* running(const state_machine& machine, const program& wanted);

 protected:
  /// @param version  that of the initial state
  basic_machine(const program& described, std::uint32_t version) : program_(&described), version_(version) {}

 private:
  class call;
  class reader;

  virtual void* erased_state() = 0;
  virtual std::unique_ptr<basic_machine> make_empty() const = 0;
  /// Moves the replicated members out of another state of this type.
  virtual void take_state(void* other) = 0;
  virtual void on_upgrade(std::uint32_t version) = 0;

  std::string execute(const command& cmd, const apply_context* write, wall_time now);
  void reset_later_fields();
  void load(std::string_view snapshot);

  const program* program_;
  std::uint32_t version_;
  /// Whether the fields of later versions may differ from their absent values.
  bool has_touched_later_fields_ = true;
  std::string last_unreadable_, last_too_new_;
};

} // namespace troupe::typed
