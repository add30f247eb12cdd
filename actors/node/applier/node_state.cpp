// A snapshot begins with this header, in the numbers and strings of protocol/snapshot_format.hpp. The state
// machine's snapshot follows it.
//
//   signature
//   string   the result of `node_sessions::save`
//   string   likewise `node_members::save`
//   number   the log time
//   number   the cluster's version
//   string   the `reply_ledger`, in the encoding of protocol/encoding.hpp
//
// Before version 4 of a node's directory, it has only the first three. In version 1 those have labels, and
// the first and the last may be absent.

#include "actors/node/applier/node_state.hpp"

#include "actors/node/applier/state_calls.hpp"
#include "actors/node/problems.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/snapshot_format.hpp"

namespace troupe::actors {

namespace {

using namespace std::string_view_literals;

constexpr std::string_view signature = "troupe-node 2\n";
constexpr std::string_view signature_without_hashes = "troupe-node 1\n";
/// It ends with the number of clients, which is 0.
constexpr auto version_1_signature = "troupe-requests 2\nclients \0"sv;

/// The size of the held replies decides whether a write is skipped. So an entry of version 1 must leave the
/// reply that it has left on the members that have executed it with that version. No caller waits for it.
std::string version_1_reply(const admin_result& result) {
  if (const auto* const removed = std::get_if<member_removed>(&result))
    return "ok " + std::to_string(removed->id.value);
  if (const auto* const begun = std::get_if<comparison_begun>(&result))
    return "ok " + std::to_string(begun->index.value);
  return std::get<admin_rejected>(result).reason;
}

void require_version(std::uint32_t program, std::uint32_t cluster) {
  if (cluster > program)
    throw older_program_error(program, cluster);
}

struct node_state_writer final : snapshot_writer {
  node_state_writer(std::string own_header, state_machine& machine)
      : header(std::move(own_header)), inner(call_state("save", [&] { return machine.take_snapshot(); })) {}
  bool write_chunk(std::string& out, std::size_t bytes) override {
    const auto header_bytes = header.size();
    out += std::exchange(header, {});
    return header_bytes < bytes &&
           call_state("save", [&] { return inner->write_chunk(out, bytes - header_bytes); });
  }
  bool is_abandoned() const override {
    return call_state("is_abandoned", [&] { return inner->is_abandoned(); });
  }

  std::string header;
  std::unique_ptr<snapshot_writer> inner;
};

class node_state_reader final : public raft::snapshot_reader {
 public:
  /// @param inner_reader  null skips the state machine's part
  explicit node_state_reader(std::unique_ptr<raft::snapshot_reader> inner_reader,
                             std::uint32_t program_version = UINT32_MAX)
      : inner(std::move(inner_reader)), program_version_(program_version) {}

  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    if (has_header_)
      return read_inner(chunk, is_last);
    parser_.feed(chunk, is_last);
    has_header_ = parser_.try_parse([this] { read_header(); });
    if (!has_header_)
      return parser_.error();
    require_version(program_version_, version);
    return read_inner(parser_.take_rest(), is_last);
  }
  wall_time time() const override { return time_; }

  std::unique_ptr<raft::snapshot_reader> inner;
  std::optional<node_sessions> sessions;
  std::optional<node_members> members;
  reply_ledger replies = reply_ledger::without_hashes();
  std::uint32_t version = 1;

 private:
  std::optional<std::string> read_inner(std::string_view chunk, bool is_last) const {
    return inner ? call_state("load", [&] { return inner->read(chunk, is_last); }) : std::nullopt;
  }
  void read_header() {
    if (parser_.accept(version_1_signature))
      return read_version_1_header();
    const bool has_hashes = !parser_.accept(signature_without_hashes);
    if (has_hashes)
      parser_.expect(signature);
    const auto saved_sessions = parser_.text();
    const auto saved_members = parser_.text();
    time_ = read_time();
    if (has_hashes)
      read_version_and_hashes();
    load_tables(saved_sessions, saved_members);
  }
  void read_version_and_hashes() {
    version = static_cast<std::uint32_t>(parser_.number(UINT32_MAX));
    encoding::reader in(parser_.text());
    encoding::serializer<reply_ledger>::read(in, replies);
    if (version == 0 || !in.is_at_end())
      parser_.fail("invalid version or hashes");
  }
  void read_version_1_header() {
    const auto saved_sessions = parser_.accept("nodes ") ? parser_.text() : std::string_view();
    parser_.expect("members ");
    const auto saved_members = parser_.text();
    time_ = parser_.accept("time ") ? read_time() : wall_time{};
    parser_.expect("state\n");
    load_tables(saved_sessions, saved_members);
  }
  wall_time read_time() { return {static_cast<std::int64_t>(parser_.number(max_wall_time.ms))}; }
  void load_tables(std::string_view saved_sessions, std::string_view saved_members) {
    if (parser_.stopped())
      return;
    sessions = node_sessions::load(saved_sessions);
    members = node_members::load(saved_members);
    if (!sessions || !members)
      parser_.fail(sessions ? "invalid members" : "invalid sessions of nodes");
  }

  std::uint32_t program_version_;
  snapshot_parser parser_;
  wall_time time_;
  bool has_header_ = false;
};

} // namespace

/// The founders in a directory from before version 4 have the version 0.
void node_state::set_founders(const std::vector<cluster::initial_member>& founders) {
  members_ = node_members(founders);
  const auto lowest = std::ranges::min(founders, {}, &cluster::initial_member::version).version;
  version_ = std::max(lowest, 1U);
  replies_ = lowest == 0 ? reply_ledger::without_hashes() : reply_ledger{};
}

node_sessions::verdict node_state::apply_write(const node_request& write, const raft::entry& entry) {
  time_ = entry.time;
  const auto verdict = sessions_.admit(*write.sequence);
  if (verdict != node_sessions::verdict::execute)
    return verdict;
  auto reply = write.admin.value ? apply_admin(*write.admin.value, entry) : apply_command(write, entry);
  if (!write.admin.value) // Troupe's own replies may be reworded
    replies_.on_reply(entry.index, reply);
  sessions_.record(*write.sequence,
                   reply.size() <= max_node_payload_bytes ? std::optional(std::move(reply)) : std::nullopt);
  return verdict;
}

std::string node_state::apply_command(const node_request& write, const raft::entry& entry) {
  const apply_context context{entry.index, entry.term, entry.time, write.id, version_};
  return explaining([&](std::string_view reason) { return cannot_apply(write.command, entry.index, reason); },
                    [&] { return call_state("apply", [&] { return execute(write.command, context); }); });
}

std::string node_state::apply_admin(const admin_operation& operation, const raft::entry& entry) {
  const auto* const removal = std::get_if<remove_member>(&operation);
  const admin_result result = removal ? members_.on_removal(*removal) : comparison_begun{entry.index};
  if (has_version_1_operation(entry))
    return version_1_reply(result);
  std::string bytes;
  encoding::write(bytes, result);
  return bytes;
}

admin_result node_state::admin_result_of(const node_sessions::held_reply& held) {
  encoding::reader in(held ? std::string_view(*held) : "");
  admin_result result;
  encoding::serializer<admin_result>::read(in, result);
  return in.is_at_end() ? result : admin_rejected{"a write with the same number has been executed"};
}

/// A removed node keeps its session for as long as it has to vote.
std::optional<index_range> node_state::apply_control_entry(const raft::entry& entry) {
  time_ = entry.time;
  if (const auto* const configuration = std::get_if<raft::configuration>(&entry.payload)) {
    members_.on_configuration(*configuration);
    sessions_.close_if([this](replica_id node) { return members_.has_left(node); });
  }
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  if (const auto join = data ? decode_admit_member(*data) : std::nullopt)
    members_.on_join(*join);
  if (const auto opening = decode_open_session(entry); opening && !members_.has_left(opening->node)) {
    sessions_.open(*opening);
    members_.on_session(opening->node, sessions_.current(opening->node));
  }
  const auto upgrade = decode_upgrade_entry(entry);
  const auto mismatch = upgrade ? apply_upgrade_entry(*upgrade, entry) : std::nullopt;
  require_version(program_version_, version_); // the founders' version holds from the first entry
  return mismatch;
}

std::optional<index_range> node_state::apply_upgrade_entry(const upgrade_entry& upgrade,
                                                           const raft::entry& entry) {
  if (const auto* const mark = std::get_if<reply_mark>(&upgrade))
    replies_.on_mark(*mark, entry.index);
  if (const auto* const raise = std::get_if<raise_version>(&upgrade);
      raise && raise->last_id == members_.last_id())
    version_ = std::max(version_, raise->version);
  const auto* const record = std::get_if<reply_record>(&upgrade);
  return record ? replies_.on_record(*record, entry.time) : std::nullopt;
}

std::string node_state::unreadable_entry() const {
  std::string sentence;
  const auto call = try_call("unreadable_entry has thrown: ", [&] { sentence = inner().unreadable_entry(); });
  return call.error_or(printable(sentence, 1'000));
}

std::unique_ptr<snapshot_writer> node_state::take_snapshot() {
  std::string out(signature);
  write_text(out, sessions_.save());
  write_text(out, members_.save());
  write_number(out, static_cast<std::uint64_t>(time_.ms));
  write_number(out, version_);
  std::string ledger;
  encoding::write(ledger, replies_);
  write_text(out, ledger);
  return std::make_unique<node_state_writer>(std::move(out), inner());
}

std::unique_ptr<snapshot_writer> node_state::take_inner_snapshot() const {
  return std::make_unique<node_state_writer>("", inner());
}

std::unique_ptr<raft::snapshot_reader> node_state::make_snapshot_reader() const {
  return std::make_unique<node_state_reader>(
      call_state("make_state or make_snapshot_reader", [&] { return make_inner_reader(); }),
      program_version_);
}

std::unique_ptr<raft::snapshot_reader> node_state::make_header_reader() {
  return std::make_unique<node_state_reader>(nullptr);
}

void node_state::load_snapshot(raft::snapshot_reader& source) {
  auto& parsed = dynamic_cast<node_state_reader&>(source);
  sessions_ = std::move(parsed.sessions).value();
  members_ = std::move(parsed.members).value();
  time_ = parsed.time();
  replies_ = parsed.replies;
  version_ = parsed.version;
  call_state("load_snapshot", [&] { inner().load_snapshot(*parsed.inner); });
}

} // namespace troupe::actors
