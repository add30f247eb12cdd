// In a snapshot, this header precedes the inner state:
//
//   cluster 3
//   <log time><offset to Unix time, in two's complement>
//   <cluster version><last assigned id><member count>
//   <id><name><address><session><last sequence><version>     for each member
//   state
//
// See protocol/snapshot_format.hpp for the encoding. The time comes first for snapshot_reader::time.

#include "protocol/cluster/cluster_state.hpp"

#include "protocol/cluster/numbered.hpp"
#include "protocol/digest.hpp"
#include "protocol/snapshot_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace troupe::nodes {

namespace {

constexpr std::string_view header = "cluster 3\n";
constexpr std::string_view footer = "state\n";
constexpr std::uint64_t most_members = nobody.value;

std::uint32_t parse_version(std::string_view text) {
  std::uint32_t version = 0;
  std::from_chars(text.data(), text.data() + text.size(), version);
  return version;
}

bool is_valid_offset(std::chrono::milliseconds offset) {
  constexpr std::chrono::years max_offset(100'000);
  return offset >= -max_offset && offset <= max_offset;
}

std::string error(std::string_view text) { return fmt::format("-ERR {}\r\n", text); }

/// The initial session of a replacement. It identifies retries of `.replace`, and no node generates it.
std::string replacement_session(replica_id old_id) { return "replaces " + to_string(old_id); }

void write_head(std::string& out, wall_time time, std::chrono::milliseconds unix_offset,
                std::uint32_t version, replica_id last_id, const std::vector<member>& members) {
  out += header;
  write_number(out, static_cast<std::uint64_t>(time.ms));
  write_number(out, static_cast<std::uint64_t>(unix_offset.count()));
  write_number(out, version);
  write_number(out, last_id.value);
  write_number(out, members.size());
  for (const auto& m : members) {
    write_number(out, m.id.value);
    write_text(out, m.name);
    write_text(out, m.address);
    write_text(out, m.session);
    write_number(out, m.last_write);
    write_number(out, m.version);
  }
  out += footer;
}

} // namespace

class cluster_state::reader : public raft::snapshot_reader {
 public:
  explicit reader(std::unique_ptr<raft::snapshot_reader> i) : inner(std::move(i)) {}

  std::optional<std::string> read(std::string_view data, bool is_all) override {
    text_.go_on(data, is_all);
    if (!has_time_)
      has_time_ = text_.attempt([this] { read_time(); });
    if (has_time_ && !has_head_)
      has_head_ = text_.attempt([this] { read_members(); });
    if (text_.problem())
      return text_.problem();
    return has_head_ ? inner->read(data.substr(text_.at()), is_all) : std::nullopt;
  }
  wall_time time() const override { return time_; }

  std::unique_ptr<raft::snapshot_reader> inner;
  std::vector<member> members;
  replica_id last_id;
  std::chrono::milliseconds unix_offset{0};
  std::uint32_t version = 1;

 private:
  void read_time() {
    text_.expect(header);
    const auto ms = text_.number(INT64_MAX, "timestamp out of range");
    if (!text_.stopped())
      time_.ms = static_cast<std::int64_t>(ms);
  }
  std::uint32_t read_version() {
    return static_cast<std::uint32_t>(text_.number(UINT32_MAX, "version out of range"));
  }
  replica_id read_id() {
    return {static_cast<std::uint16_t>(text_.number(most_members - 1, "member id out of range"))};
  }
  void read_members() {
    unix_offset = std::chrono::milliseconds(static_cast<std::int64_t>(text_.number()));
    if (!is_valid_offset(unix_offset))
      text_.fail("clock offset out of range");
    const auto commands = read_version();
    const auto last = read_id();
    std::vector<member> all;
    for (auto left = text_.number(most_members, "too many members"); left > 0 && !text_.stopped(); --left) {
      member m{.id = read_id(), .name = {}, .address = {}, .session = {}};
      m.name = text_.text();
      m.address = text_.text();
      m.session = text_.text();
      m.last_write = text_.number();
      m.version = read_version();
      if (m.id > last || (!all.empty() && m.id <= all.back().id))
        text_.fail("member id out of order");
      all.push_back(std::move(m));
    }
    text_.expect(footer);
    if (text_.stopped())
      return;
    members = std::move(all);
    last_id = last;
    version = commands;
  }

  snapshot_text text_;
  bool has_time_ = false;
  bool has_head_ = false;
  wall_time time_;
};

cluster_state::cluster_state(std::unique_ptr<state_machine> inner, const std::vector<replica_id>& founders)
    : inner_(std::move(inner)), last_id_(founders.back()) {
  for (const auto id : founders)
    members_.push_back({.id = id, .name = {}, .address = {}, .session = {}});
}

// ---- membership

const member* cluster_state::find(replica_id id) const {
  const auto found =
      std::find_if(members_.begin(), members_.end(), [=](const auto& m) { return m.id == id; });
  return found == members_.end() ? nullptr : &*found;
}

const member* cluster_state::find(std::string_view name) const {
  const auto found =
      std::find_if(members_.begin(), members_.end(), [=](const auto& m) { return m.name == name; });
  return found == members_.end() ? nullptr : &*found;
}

const member* cluster_state::find_by_session(std::string_view session) const {
  const auto found =
      std::find_if(members_.begin(), members_.end(), [=](const auto& m) { return m.session == session; });
  return found == members_.end() ? nullptr : &*found;
}

member* cluster_state::change(replica_id id) { return const_cast<member*>(std::as_const(*this).find(id)); }

std::string cluster_state::join(const command& c) {
  // A join can be retried. Compare last_id so that a delayed duplicate cannot replace the member that the
  // retry created.
  if (c[5] != to_string(last_id_))
    return "-TRYAGAIN another node joined concurrently\r\n";
  if (last_id_.value + std::uint64_t{1} >= most_members)
    return error("member ids exhausted");
  const auto known = parse_version(c[6]);
  if (known < version_)
    return error("this troupe-server is older than the cluster version: upgrade it first");
  const auto name = c[1];
  if (const auto host = parse_replica_id(c[3]))
    if (auto* m = change(*host); m != nullptr && m->address.empty())
      m->address = c[4];
  // A node that lost its disk also lost its votes and acknowledged entries, so it must get a new id.
  std::erase_if(members_, [&](const auto& m) { return m.name == name; });
  ++last_id_.value;
  members_.push_back({.id = last_id_,
                      .name = std::string(name),
                      .address = std::string(c[2]),
                      .session = {},
                      .version = known});
  ++changes_;
  raise_version();
  return fmt::format(":{}\r\n", last_id_.value);
}

const member* cluster_state::find_replacement(replica_id old_id) const {
  return find_by_session(replacement_session(old_id));
}

std::string cluster_state::replace(const command& request) {
  const auto old_id = parse_replica_id(request[1]).value_or(nobody);
  if (const auto* const existing = find_replacement(old_id))
    return move({".move", to_string(existing->id), request[2]});
  const auto* const old = find(old_id);
  if (old == nullptr)
    return error("no such member id");
  if (last_id_.value + std::uint64_t{1} >= most_members)
    return error("member ids exhausted");
  ++last_id_.value;
  member replacement{.id = last_id_,
                     .name = old->name,
                     .address = std::string(request[2]),
                     .session = replacement_session(old_id),
                     .version = old->version};
  members_.erase(members_.begin() + (old - members_.data()));
  members_.push_back(std::move(replacement));
  replaced_ = old_id;
  ++changes_;
  return "+OK\r\n";
}

std::string cluster_state::move(const command& c) {
  const auto id = parse_replica_id(c[1]);
  if (auto* const m = id ? change(*id) : nullptr; m != nullptr && m->address != c[2]) {
    m->address = c[2];
    ++changes_;
  }
  return "+OK\r\n";
}

std::string cluster_state::remove(const command& c) {
  const auto* const m = find(c[1]);
  if (m == nullptr)
    return error("no such member, see TROUPE MEMBERS");
  if (members_.size() == 1)
    return error("the last member cannot be removed");
  members_.erase(members_.begin() + (m - members_.data()));
  ++changes_;
  raise_version();
  return "+OK\r\n";
}

/// Raises the cluster version to the highest that all members support. Every node switches at this index.
void cluster_state::raise_version() {
  const auto least = std::min_element(members_.begin(), members_.end(),
                                      [](const auto& a, const auto& b) { return a.version < b.version; });
  if (least == members_.end() || least->version <= version_)
    return;
  version_ = least->version;
  inner_->use_version(version_);
}

bool cluster_state::all_members_run_this_version() const {
  return std::all_of(members_.begin(), members_.end(),
                     [this](const member& peer) { return peer.version == known_version(); });
}

void cluster_state::leave_alone(replica_id id) {
  std::erase_if(members_, [=](const auto& m) { return m.id != id; });
  ++changes_;
}

std::string cluster_state::call_to_lead(const command& c) {
  const auto* const m = find(c[1]);
  if (m == nullptr)
    return error("no such member, see TROUPE MEMBERS");
  called_to_lead_ = m->id;
  return "+OK\r\n";
}

std::string cluster_state::compare() {
  constexpr std::uint32_t first_version = 3; // older nodes cannot decode checksum messages
  if (version_ < first_version)
    return error("not all members support checksums: upgrade them first");
  is_to_be_compared_ = true;
  return "+OK\r\n";
}

// ---- time

std::string cluster_state::set_clock(std::string_view offset_text) {
  std::int64_t ms = 0;
  const auto parsed = std::from_chars(offset_text.data(), offset_text.data() + offset_text.size(), ms);
  if (parsed.ec != std::errc() || !is_valid_offset(std::chrono::milliseconds(ms)))
    return error("invalid clock offset");
  set_unix_offset(std::chrono::milliseconds(ms));
  return "+OK\r\n";
}

void cluster_state::set_unix_offset(std::chrono::milliseconds offset) {
  unix_offset_ = offset;
  inner_->set_unix_offset(offset);
}

// ---- writes

void cluster_state::begin_entry(wall_time t) {
  time_ = std::max(time_, t);
  called_to_lead_ = nobody;
  is_to_be_compared_ = false;
  replaced_ = nobody;
}

std::string cluster_state::open(const command& c, const occasion& o) {
  const auto id = parse_replica_id(c[1]);
  auto* const m = id ? change(*id) : nullptr;
  if (m == nullptr || m->session != c[3])
    return {};
  m->session = session_of(o.request);
  m->last_write = 0;
  m->version = parse_version(c[4]);
  // The first session pins the version. Until then, the inner state machine defaults to its latest one.
  inner_->use_version(version_);
  raise_version();
  if (m->name != c[2]) {
    m->name = c[2];
    ++changes_;
  }
  return "+OK\r\n";
}

bool cluster_state::is_next(const command& c, const request_id& id) const {
  const auto number = number_of(c);
  const auto* const m = number ? find_by_session(session_of(id)) : nullptr;
  return m != nullptr && *number == m->last_write + 1;
}

std::string cluster_state::apply(const command& c, const occasion& o) {
  begin_entry(o.time);
  if (c.size() == 5 && c[0] == ".open") {
    inner_->pass_time(o.time);
    return open(c, o);
  }
  if (!number_of(c))
    return carry_out(c, o);
  if (!is_next(c, o.request)) {
    inner_->pass_time(o.time);
    return {};
  }
  ++change(find_by_session(session_of(o.request))->id)->last_write;
  return carry_out(without_number(c), o);
}

std::string cluster_state::carry_out(const command& c, const occasion& o) {
  const auto is = [&](std::string_view name, std::size_t words) { return c.size() == words && c[0] == name; };
  std::string answer;
  if (is(".join", 7))
    answer = join(c);
  else if (is(".replace", 3))
    answer = replace(c);
  else if (is(".move", 3))
    answer = move(c);
  else if (is(".remove", 2))
    answer = remove(c);
  else if (is(".lead", 2))
    answer = call_to_lead(c);
  else if (is(".clock", 2))
    answer = set_clock(c[1]);
  else if (is(".compare", 1))
    answer = compare();
  else
    return inner_->apply(c, o);
  inner_->pass_time(o.time);
  return answer;
}

void cluster_state::pass_time(wall_time t) {
  begin_entry(t);
  inner_->pass_time(t);
}

// ---- snapshots

void cluster_state::begin_saving() {
  saved_head_.clear();
  write_head(saved_head_, time_, unix_offset_, version_, last_id_, members_);
  inner_->begin_saving();
}

bool cluster_state::save_some(std::string& out, std::size_t bytes) {
  out += std::exchange(saved_head_, {});
  return inner_->save_some(out, bytes);
}

std::unique_ptr<raft::snapshot_reader> cluster_state::make_reader() const {
  return std::make_unique<reader>(inner_->make_reader());
}

void cluster_state::install(raft::snapshot_reader& r) {
  auto& read = dynamic_cast<reader&>(r);
  members_ = std::move(read.members);
  last_id_ = read.last_id;
  version_ = read.version;
  time_ = read.time();
  set_unix_offset(read.unix_offset);
  called_to_lead_ = nobody;
  saved_head_.clear();
  ++changes_;
  inner_->use_version(version_);
  inner_->install(*read.inner);
}

std::uint64_t cluster_state::digest() const {
  std::string head;
  write_head(head, time_, unix_offset_, version_, last_id_, members_);
  troupe::digest sum;
  sum.add(head);
  sum.add(inner_->digest());
  return sum.value();
}

} // namespace troupe::nodes
