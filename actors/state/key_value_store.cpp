#include "actors/state/key_value_store.hpp"

namespace troupe::actors {

namespace {

constexpr std::string_view snapshot_header = "keys ";

bool is(const command& cmd, std::string_view name, std::size_t argument_count) {
  return cmd.size() == 1 + argument_count && cmd[0] == name;
}

} // namespace

bool key_value_store::is_read(const command& cmd) const { return is(cmd, "GET", 1); }

std::string key_value_store::read(const command& cmd, wall_time) { return get(cmd[1]); }

std::string key_value_store::apply(const command& cmd, const apply_context&) {
  std::string reply;
  if (is(cmd, "SET", 2)) {
    values_[std::string(cmd[1])] = cmd[2];
  } else if (is(cmd, "DEL", 1)) {
    values_.erase(std::string(cmd[1]));
  } else if (is(cmd, "APPEND", 2)) {
    values_[std::string(cmd[1])] += cmd[2];
  } else if (is(cmd, "CAS", 3)) {
    reply = get(cmd[1]);
    if (reply == cmd[2])
      values_[std::string(cmd[1])] = cmd[3];
  } else if (is_read(cmd)) {
    reply = get(cmd[1]);
  } else {
    reply = "error: expected GET key, SET key value, DEL key, APPEND key suffix or CAS key expected value";
  }
  return reply;
}

std::string key_value_store::get(std::string_view key) const {
  const auto found = values_.find(key);
  return found == values_.end() ? std::string() : found->second;
}

void key_value_store::save(std::string& out) const {
  out += snapshot_header;
  write_number(out, values_.size());
  for (const auto& [key, value] : values_) {
    write_text(out, key);
    write_text(out, value);
  }
}

void key_value_store::load(snapshot_parser& in) {
  values_.clear();
  in.expect(snapshot_header);
  for (auto remaining = in.number(); remaining > 0 && !in.stopped(); --remaining) {
    const auto key = in.text();
    if (!values_.empty() && key <= values_.rbegin()->first)
      in.fail("keys out of order");
    values_.emplace_hint(values_.end(), key, in.text());
  }
}

std::unique_ptr<state_machine> make_key_value_store() { return std::make_unique<key_value_store>(); }

} // namespace troupe::actors
