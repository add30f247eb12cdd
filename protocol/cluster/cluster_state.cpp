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

#include "protocol/cluster/session.hpp"
#include "protocol/snapshot_format.hpp"
#include "protocol/stable_hasher.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace troupe::cluster {

namespace {

constexpr std::string_view header = "cluster 3\n";
constexpr std::string_view footer = "state\n";
constexpr std::uint64_t max_members = no_replica.value;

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

void write_header(std::string& out, wall_time time, std::chrono::milliseconds unix_offset,
                  std::uint32_t version, replica_id last_id, const std::vector<member>& members) {
  out += header;
  write_number(out, static_cast<std::uint64_t>(time.ms));
  write_number(out, static_cast<std::uint64_t>(unix_offset.count()));
  write_number(out, version);
  write_number(out, last_id.value);
  write_number(out, members.size());
  for (const auto& node : members) {
    write_number(out, node.id.value);
    write_text(out, node.name);
    write_text(out, node.address);
    write_text(out, node.session);
    write_number(out, node.last_sequence);
    write_number(out, node.version);
  }
  out += footer;
}

} // namespace

class cluster_state::reader : public raft::snapshot_reader {
 public:
  explicit reader(std::unique_ptr<raft::snapshot_reader> inner_reader) : inner(std::move(inner_reader)) {}

  std::optional<std::string> read(std::string_view data, bool is_complete) override {
    parser_.feed(data, is_complete);
    if (!has_time_)
      has_time_ = parser_.try_parse([this] { read_time(); });
    if (has_time_ && !has_header_)
      has_header_ = parser_.try_parse([this] { read_members(); });
    if (parser_.error())
      return parser_.error();
    return has_header_ ? inner->read(data.substr(parser_.offset()), is_complete) : std::nullopt;
  }
  wall_time time() const override { return time_; }

  std::unique_ptr<raft::snapshot_reader> inner;
  std::vector<member> members;
  replica_id last_id;
  std::chrono::milliseconds unix_offset{0};
  std::uint32_t version = 1;

 private:
  void read_time() {
    parser_.expect(header);
    const auto ms = parser_.number(INT64_MAX, "timestamp out of range");
    if (!parser_.stopped())
      time_.ms = static_cast<std::int64_t>(ms);
  }
  std::uint32_t read_version() {
    return static_cast<std::uint32_t>(parser_.number(UINT32_MAX, "version out of range"));
  }
  replica_id read_id() {
    return {static_cast<std::uint16_t>(parser_.number(max_members - 1, "member id out of range"))};
  }
  void read_members() {
    unix_offset = std::chrono::milliseconds(static_cast<std::int64_t>(parser_.number()));
    if (!is_valid_offset(unix_offset))
      parser_.fail("clock offset out of range");
    const auto cluster_version = read_version();
    const auto last = read_id();
    std::vector<member> parsed_members;
    for (auto remaining = parser_.number(max_members, "too many members");
         remaining > 0 && !parser_.stopped(); --remaining) {
      member node{.id = read_id(), .name = {}, .address = {}, .session = {}};
      node.name = parser_.text();
      node.address = parser_.text();
      node.session = parser_.text();
      node.last_sequence = parser_.number();
      node.version = read_version();
      if (node.id > last || (!parsed_members.empty() && node.id <= parsed_members.back().id))
        parser_.fail("member id out of order");
      parsed_members.push_back(std::move(node));
    }
    parser_.expect(footer);
    if (parser_.stopped())
      return;
    members = std::move(parsed_members);
    last_id = last;
    version = cluster_version;
  }

  snapshot_parser parser_;
  bool has_time_ = false;
  bool has_header_ = false;
  wall_time time_;
};

cluster_state::cluster_state(std::unique_ptr<state_machine> inner,
                             const std::vector<replica_id>& initial_members)
    : inner_(std::move(inner)), last_id_(initial_members.back()) {
  for (const auto id : initial_members)
    members_.push_back({.id = id, .name = {}, .address = {}, .session = {}});
}

// ---- membership

const member* cluster_state::find(replica_id id) const {
  const auto found =
      std::find_if(members_.begin(), members_.end(), [=](const auto& node) { return node.id == id; });
  return found == members_.end() ? nullptr : &*found;
}

const member* cluster_state::find(std::string_view name) const {
  const auto found =
      std::find_if(members_.begin(), members_.end(), [=](const auto& node) { return node.name == name; });
  return found == members_.end() ? nullptr : &*found;
}

const member* cluster_state::find_by_session(std::string_view session) const {
  const auto found = std::find_if(members_.begin(), members_.end(),
                                  [=](const auto& node) { return node.session == session; });
  return found == members_.end() ? nullptr : &*found;
}

member* cluster_state::find_mutable(replica_id id) {
  return const_cast<member*>(std::as_const(*this).find(id));
}

std::string cluster_state::join(const command& cmd) {
  // A join can be retried. Compare last_id so that a delayed duplicate cannot replace the member that the
  // retry created.
  if (cmd[5] != to_string(last_id_))
    return "-TRYAGAIN another node joined concurrently\r\n";
  if (last_id_.value + std::uint64_t{1} >= max_members)
    return error("member ids exhausted");
  const auto node_version = parse_version(cmd[6]);
  if (node_version < version_)
    return error("this troupe-server is older than the cluster version: upgrade it first");
  const auto name = cmd[1];
  if (const auto seed_id = parse_replica_id(cmd[3]))
    if (auto* node = find_mutable(*seed_id); node != nullptr && node->address.empty())
      node->address = cmd[4];
  // A node that lost its disk also lost its votes and acknowledged entries, so it must get a new id.
  std::erase_if(members_, [&](const auto& node) { return node.name == name; });
  ++last_id_.value;
  members_.push_back({.id = last_id_,
                      .name = std::string(name),
                      .address = std::string(cmd[2]),
                      .session = {},
                      .version = node_version});
  ++membership_revision_;
  raise_version();
  return fmt::format(":{}\r\n", last_id_.value);
}

const member* cluster_state::find_replacement(replica_id old_id) const {
  return find_by_session(replacement_session(old_id));
}

std::string cluster_state::replace(const command& request) {
  const auto old_id = parse_replica_id(request[1]).value_or(no_replica);
  if (const auto* const existing = find_replacement(old_id))
    return update_address({".move", to_string(existing->id), request[2]});
  const auto* const old = find(old_id);
  if (old == nullptr)
    return error("no such member id");
  if (last_id_.value + std::uint64_t{1} >= max_members)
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
  ++membership_revision_;
  return "+OK\r\n";
}

std::string cluster_state::update_address(const command& cmd) {
  const auto id = parse_replica_id(cmd[1]);
  if (auto* const node = id ? find_mutable(*id) : nullptr; node != nullptr && node->address != cmd[2]) {
    node->address = cmd[2];
    ++membership_revision_;
  }
  return "+OK\r\n";
}

std::string cluster_state::remove(const command& cmd) {
  const auto* const node = find(cmd[1]);
  if (node == nullptr)
    return error("no such member, see TROUPE MEMBERS");
  if (members_.size() == 1)
    return error("the last member cannot be removed");
  members_.erase(members_.begin() + (node - members_.data()));
  ++membership_revision_;
  raise_version();
  return "+OK\r\n";
}

/// Raises the cluster version to the highest that all members support. Every node switches at this index.
void cluster_state::raise_version() {
  const auto oldest = std::min_element(members_.begin(), members_.end(),
                                       [](const auto& a, const auto& b) { return a.version < b.version; });
  if (oldest == members_.end() || oldest->version <= version_)
    return;
  version_ = oldest->version;
  inner_->use_version(version_);
}

bool cluster_state::all_members_run_this_version() const {
  return std::all_of(members_.begin(), members_.end(),
                     [this](const member& peer) { return peer.version == supported_version(); });
}

void cluster_state::force_new_cluster(replica_id id) {
  std::erase_if(members_, [=](const auto& node) { return node.id != id; });
  ++membership_revision_;
}

std::string cluster_state::request_transfer(const command& cmd) {
  const auto* const node = find(cmd[1]);
  if (node == nullptr)
    return error("no such member, see TROUPE MEMBERS");
  requested_transferee_ = node->id;
  return "+OK\r\n";
}

std::string cluster_state::request_checksum() {
  constexpr std::uint32_t first_version = 3; // older nodes cannot decode checksum messages
  if (version_ < first_version)
    return error("not all members support checksums: upgrade them first");
  checksum_requested_ = true;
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

void cluster_state::begin_entry(wall_time timestamp) {
  time_ = std::max(time_, timestamp);
  requested_transferee_ = no_replica;
  checksum_requested_ = false;
  replaced_ = no_replica;
}

std::string cluster_state::open_session(const command& cmd, const apply_context& ctx) {
  const auto id = parse_replica_id(cmd[1]);
  auto* const node = id ? find_mutable(*id) : nullptr;
  if (node == nullptr || node->session != cmd[3])
    return {};
  node->session = session_of(ctx.request);
  node->last_sequence = 0;
  node->version = parse_version(cmd[4]);
  // The first session pins the version. Until then, the inner state machine defaults to its latest one.
  inner_->use_version(version_);
  raise_version();
  if (node->name != cmd[2]) {
    node->name = cmd[2];
    ++membership_revision_;
  }
  return "+OK\r\n";
}

bool cluster_state::is_next_in_session(const command& cmd, const request_id& id) const {
  const auto sequence = sequence_of(cmd);
  const auto* const node = sequence ? find_by_session(session_of(id)) : nullptr;
  return node != nullptr && *sequence == node->last_sequence + 1;
}

std::string cluster_state::apply(const command& cmd, const apply_context& ctx) {
  begin_entry(ctx.time);
  if (cmd.size() == 5 && cmd[0] == ".open") {
    inner_->advance_time(ctx.time);
    return open_session(cmd, ctx);
  }
  if (!sequence_of(cmd))
    return dispatch(cmd, ctx);
  if (!is_next_in_session(cmd, ctx.request)) {
    inner_->advance_time(ctx.time);
    return {};
  }
  ++find_mutable(find_by_session(session_of(ctx.request))->id)->last_sequence;
  return dispatch(without_sequence(cmd), ctx);
}

std::string cluster_state::dispatch(const command& cmd, const apply_context& ctx) {
  const auto matches = [&](std::string_view name, std::size_t arity) {
    return cmd.size() == arity && cmd[0] == name;
  };
  std::string reply;
  if (matches(".join", 7))
    reply = join(cmd);
  else if (matches(".replace", 3))
    reply = replace(cmd);
  else if (matches(".move", 3))
    reply = update_address(cmd);
  else if (matches(".remove", 2))
    reply = remove(cmd);
  else if (matches(".lead", 2))
    reply = request_transfer(cmd);
  else if (matches(".clock", 2))
    reply = set_clock(cmd[1]);
  else if (matches(".compare", 1))
    reply = request_checksum();
  else
    return inner_->apply(cmd, ctx);
  inner_->advance_time(ctx.time);
  return reply;
}

void cluster_state::advance_time(wall_time timestamp) {
  begin_entry(timestamp);
  inner_->advance_time(timestamp);
}

// ---- snapshots

void cluster_state::begin_snapshot() {
  pending_header_.clear();
  write_header(pending_header_, time_, unix_offset_, version_, last_id_, members_);
  inner_->begin_snapshot();
}

bool cluster_state::write_snapshot_chunk(std::string& out, std::size_t bytes) {
  out += std::exchange(pending_header_, {});
  return inner_->write_snapshot_chunk(out, bytes);
}

std::unique_ptr<raft::snapshot_reader> cluster_state::make_snapshot_reader() const {
  return std::make_unique<reader>(inner_->make_snapshot_reader());
}

void cluster_state::load_snapshot(raft::snapshot_reader& parsed) {
  auto& snapshot = dynamic_cast<reader&>(parsed);
  members_ = std::move(snapshot.members);
  last_id_ = snapshot.last_id;
  version_ = snapshot.version;
  time_ = snapshot.time();
  set_unix_offset(snapshot.unix_offset);
  requested_transferee_ = no_replica;
  pending_header_.clear();
  ++membership_revision_;
  inner_->use_version(version_);
  inner_->load_snapshot(*snapshot.inner);
}

std::uint64_t cluster_state::checksum() const {
  std::string metadata;
  write_header(metadata, time_, unix_offset_, version_, last_id_, members_);
  troupe::stable_hasher hash;
  hash.add(metadata);
  hash.add(inner_->checksum());
  return hash.value();
}

} // namespace troupe::cluster
