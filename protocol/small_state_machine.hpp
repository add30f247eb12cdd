#pragma once
// A base class for custom state machines with little state; see docs/examples/bank.cpp. The state is saved
// and loaded in one step, which blocks the replica. For a large state, implement state_machine directly.

#include "troupe/protocol/snapshot_format.hpp"
#include "troupe/protocol/state_machine.hpp"
#include "troupe/protocol/whole_snapshot.hpp"

#include <stdexcept>
#include <type_traits>
#include <utility>

namespace troupe {

/// `class counter : public small_state_machine<counter>` must provide `is_read`, `apply`, `read`, move
/// assignment, and:
///
///   void save(std::string& out) const;   // appends the state with write_text and write_number
///   void load(snapshot_parser& in);      // replaces the state; reports errors with in.fail()
///
/// `load` is called on a new object from the replica's `make_state`, which is then moved into the live one.
/// So it finds what the constructor was given, and must discard any initial contents.
///
/// Equal states must produce identical snapshots, so use ordered containers.
template <class Machine>
class small_state_machine : public state_machine {
 public:
  std::unique_ptr<snapshot_writer> take_snapshot() final {
    std::vector<std::string> snapshot(1);
    static_cast<const Machine&>(*this).save(snapshot.front());
    return std::make_unique<whole_snapshot_writer>(std::move(snapshot));
  }
  std::unique_ptr<raft::snapshot_reader>
  make_snapshot_reader_with(const state_machine_factory& make_state) const final {
    return std::make_unique<reader>(make_state());
  }
  /// Loads into a default-constructed object, for a caller that has no factory.
  /// @throws std::logic_error if there is no default constructor
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const final {
    if constexpr (std::is_default_constructible_v<Machine>)
      return std::make_unique<reader>(std::make_unique<Machine>());
    else
      throw std::logic_error(
          "make_snapshot_reader needs a default constructor; call make_snapshot_reader_with");
  }
  void load_snapshot(raft::snapshot_reader& parsed) final {
    static_cast<Machine&>(*this) = std::move(downcast<reader>(parsed).machine);
  }

 private:
  friend Machine; // only Machine may derive from this class
  small_state_machine() = default;

  /// Checks the class, unless the program is compiled without RTTI.
  template <class Derived, class Base>
  static Derived& downcast(Base& object) {
#if __cpp_rtti
    return dynamic_cast<Derived&>(object);
#else
    return static_cast<Derived&>(object);
#endif
  }

  struct reader : whole_snapshot_reader {
    explicit reader(std::unique_ptr<state_machine> fresh)
        : owner(std::move(fresh)), machine(downcast<Machine>(*owner)) {}
    std::optional<std::string> load(std::string_view snapshot) override {
      snapshot_parser in;
      in.borrow(snapshot, true);
      machine.load(in);
      if (!in.is_at_end())
        in.fail("trailing data");
      return in.error();
    }
    std::unique_ptr<state_machine> owner;
    Machine& machine;
  };
};

} // namespace troupe
