#pragma once
// The state machine of the course replica.

#include "troupe/protocol/small_state_machine.hpp"

#include <map>

namespace troupe::actors {

/// A map from strings to strings. As in the course protocol, a missing key reads as the empty string.
///
///   command                  reply
///   GET key                  the value
///   SET key value            empty
///   DEL key                  empty
///   APPEND key suffix        empty
///   CAS key expected value   the previous value; the key is set only if that equals `expected`
///
/// Any other command changes nothing, and its reply starts with `error:`.
class key_value_store : public small_state_machine<key_value_store> {
 public:
  bool is_read(const command& cmd) const override;
  std::string read(const command& cmd, wall_time now) override;
  std::string apply(const command& cmd, const apply_context& ctx) override;

  void save(std::string& out) const;
  void load(snapshot_parser& in);

 private:
  std::string get(std::string_view key) const;

  std::map<std::string, std::string, std::less<>> values_;
};

/// Creates an empty `key_value_store`.
std::unique_ptr<state_machine> make_key_value_store();

} // namespace troupe::actors
