#pragma once
// A base class for custom state machines with little state; see docs/examples/bank.cpp. Snapshots are written
// and parsed in one step, which blocks the replica. For a large state, implement state_machine directly, as
// store/ does.

#include "protocol/digest.hpp"
#include "protocol/snapshot_text.hpp"
#include "protocol/state_machine.hpp"

#include <utility>

namespace troupe {

/// `class counter : public small_state_machine<counter>` must provide `is_read`, `apply`, `read`, a default
/// constructor, and:
///
///   void save(std::string& out) const;   // appends the state with write_text and write_number
///   void load(snapshot_parser& in);      // called on a new counter; reports errors with in.fail()
///
/// Equal states must produce identical snapshots, so use ordered containers.
template <class Machine>
class small_state_machine : public state_machine {
 public:
  void begin_saving() final { saved_ = text(); }
  bool save_some(std::string& out, std::size_t) final {
    out += std::exchange(saved_, {});
    return true;
  }
  std::unique_ptr<raft::snapshot_reader> make_reader() const final { return std::make_unique<reader>(); }
  void install(raft::snapshot_reader& r) final {
    static_cast<Machine&>(*this) = std::move(dynamic_cast<reader&>(r).machine);
  }
  std::uint64_t digest() const final {
    troupe::digest sum;
    sum.add(text());
    return sum.value();
  }

 private:
  friend Machine; // only Machine may derive from this class
  small_state_machine() = default;

  struct reader : raft::snapshot_reader {
    std::optional<std::string> read(std::string_view data, bool is_all) override {
      if (!is_all)
        return std::nullopt;
      snapshot_text in;
      in.go_on(data, true);
      machine.load(in);
      if (!in.is_at_end())
        in.fail("trailing data");
      return in.problem();
    }
    Machine machine;
  };

  std::string text() const {
    std::string out;
    static_cast<const Machine&>(*this).save(out);
    return out;
  }

  std::string saved_;
};

} // namespace troupe
