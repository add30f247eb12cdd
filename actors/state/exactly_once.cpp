// Snapshot format of the sessions, which precede the inner state machine's snapshot. The numbers and strings
// are those of protocol/snapshot_format.hpp.
//
//   header, client count
//   client, request count       per client, least recently used first, followed by:
//   MID, 1, reply  or  MID, 0   per request, oldest first; 0 if the reply was too large to cache
//   time label, log time        unless the time is 0, as it always is in the course replica
//   footer

#include "actors/state/exactly_once.hpp"

#include "protocol/snapshot_format.hpp"
#include "protocol/stable_hasher.hpp"

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

namespace troupe::actors {

namespace {

constexpr std::string_view header = "troupe-requests 2\nclients ";
constexpr std::string_view time_label = "time ";
constexpr std::string_view footer = "state\n";

} // namespace

/// Serializes the sessions as of its construction, followed by the inner state.
class exactly_once::writer final : public snapshot_writer {
 public:
  explicit writer(exactly_once& owner)
      : owner_(owner), inner_(owner.inner_->take_snapshot()), time_(owner.time_) {
    sessions_.reserve(owner.sessions_.size());
    for (const auto& client_session : owner.sessions_)
      sessions_.push_back(&client_session);
    owner_.writers_.push_back(this);
  }
  writer(const writer&) = delete;
  writer& operator=(const writer&) = delete;
  ~writer() override { std::erase(owner_.writers_, this); }

  bool write_chunk(std::string& out, std::size_t bytes) override {
    const auto size_limit = out.size() + std::min(bytes, out.max_size() - out.size());
    if (!sessions_written_)
      write_sessions(out, size_limit);
    return sessions_written_ && out.size() < size_limit && inner_->write_chunk(out, size_limit - out.size());
  }

  /// Must be called before a reply is added to the session.
  void before_add(const session& client_session) {
    auto& original = changed_.try_emplace(&client_session, changed_session{client_session.replies.size(), {}})
                         .first->second;
    if (client_session.replies.is_full() && original.evicted.size() < original.count)
      original.evicted.push_back(client_session.replies[0]);
  }

 private:
  /// A session that was modified after the snapshot began.
  struct changed_session {
    std::size_t count;                       ///< original number of replies
    std::vector<reply_cache::entry> evicted; ///< those evicted since, oldest first
  };

  /// Appends until `out` has reached `size_limit` bytes.
  void write_sessions(std::string& out, std::size_t size_limit) {
    if (!std::exchange(header_written_, true)) {
      out += header;
      write_number(out, sessions_.size());
    }
    while (next_session_ < sessions_.size() && out.size() < size_limit)
      write_requests(out, size_limit);
    if (next_session_ < sessions_.size())
      return;
    if (time_ != wall_time{}) {
      out += time_label;
      write_number(out, static_cast<std::uint64_t>(time_.ms));
    }
    out += footer;
    sessions_written_ = true;
    std::erase(owner_.writers_, this);
  }

  /// Writes at least one reply of the current session. Sessions are never empty.
  void write_requests(std::string& out, std::size_t size_limit) {
    const auto& client_session = *sessions_[next_session_];
    const auto changed = changed_.find(&client_session);
    const auto count = changed == changed_.end() ? client_session.replies.size() : changed->second.count;
    const auto evicted_count = changed == changed_.end() ? 0 : changed->second.evicted.size();
    if (next_request_ == 0) {
      write_text(out, client_session.client);
      write_number(out, count);
    }
    do {
      const auto& cached = next_request_ < evicted_count
                               ? changed->second.evicted[next_request_]
                               : client_session.replies[next_request_ - evicted_count];
      write_text(out, cached.mid);
      write_number(out, cached.reply ? 1 : 0);
      if (cached.reply)
        write_text(out, *cached.reply);
    } while (++next_request_ < count && out.size() < size_limit);
    if (next_request_ < count)
      return;
    ++next_session_;
    next_request_ = 0;
  }

  exactly_once& owner_;
  std::unique_ptr<snapshot_writer> inner_;
  wall_time time_;
  bool header_written_ = false;
  bool sessions_written_ = false;
  std::vector<const session*> sessions_; ///< in LRU order
  std::size_t next_session_ = 0;
  std::size_t next_request_ = 0; ///< within that session
  std::unordered_map<const session*, changed_session> changed_;
};

class exactly_once::reader : public raft::snapshot_reader {
 public:
  reader(std::unique_ptr<raft::snapshot_reader> inner_reader, std::size_t max_reply_bytes)
      : inner(std::move(inner_reader)), max_reply_bytes_(max_reply_bytes) {}

  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    if (part_ == part::state)
      return inner->read(chunk, is_last);
    parser_.feed(chunk, is_last);
    while (part_ != part::state && parser_.try_parse([this] { read_part(); })) {
    }
    return part_ == part::state ? inner->read(parser_.take_rest(), is_last) : parser_.error();
  }
  wall_time time() const override { return time_; }

  std::unique_ptr<raft::snapshot_reader> inner;
  session_list sessions;
  session_index index;

 private:
  enum class part { head, clients, replies, state };

  /// Has no effect if the input is incomplete.
  void read_part() {
    switch (part_) {
    case part::head:
      parser_.expect(header);
      clients_left_ = parser_.number(max_clients, "too many clients");
      return advance_to(part::clients);
    case part::clients:
      return clients_left_ > 0 ? read_client() : read_footer();
    case part::replies:
      return requests_left_ > 0 ? read_request() : advance_to(part::clients);
    case part::state:
      return;
    }
  }
  void read_footer() {
    if (parser_.accept(time_label))
      time_ = {static_cast<std::int64_t>(parser_.number(max_wall_time.ms))};
    parser_.expect(footer);
    advance_to(part::state);
  }
  void read_client() {
    const auto client = parser_.text();
    const auto request_count = parser_.number(reply_cache::capacity, "too many requests for one client");
    if (parser_.stopped())
      return;
    if (index.contains(client))
      return parser_.fail("duplicate client");
    if (request_count == 0)
      return parser_.fail("client without requests");
    const auto added = sessions.insert(sessions.end(), session{std::string(client), {}});
    index.emplace(added->client, added);
    requests_left_ = request_count;
    --clients_left_;
    part_ = part::replies;
  }
  void read_request() {
    const auto mid = parser_.text();
    const bool has_reply = parser_.number(1, "invalid reply flag") == 1;
    const auto reply = has_reply ? std::optional(parser_.text()) : std::nullopt;
    if (parser_.stopped())
      return;
    auto& replies = sessions.back().replies;
    if (replies.find(mid))
      return parser_.fail("duplicate request");
    if (reply && reply->size() > max_reply_bytes_)
      return parser_.fail("reply too long");
    replies.add(mid).reply = reply;
    --requests_left_;
  }
  void advance_to(part next) {
    if (!parser_.stopped())
      part_ = next;
  }

  std::size_t max_reply_bytes_;
  wall_time time_;
  snapshot_parser parser_;
  part part_ = part::head;
  std::size_t clients_left_ = 0;
  std::size_t requests_left_ = 0;
};

exactly_once::exactly_once(std::unique_ptr<state_machine> inner, std::size_t max_reply_bytes)
    : inner_(std::move(inner)), max_reply_bytes_(max_reply_bytes) {}

std::optional<std::string> exactly_once::apply(const command& cmd, const apply_context& ctx) {
  if (writers_.empty() && !retired_.empty())
    retired_.pop_front();
  const auto& mid = ctx.request.mid;
  const auto found = index_.find(ctx.request.client);
  const auto client_session = found == index_.end() ? make_session(ctx.request.client) : found->second;
  if (const auto* const cached = client_session->replies.find(mid))
    return cached->reply;
  sessions_.splice(sessions_.end(), sessions_, client_session); // most recently used
  for (auto* const snapshot : writers_)
    snapshot->before_add(*client_session);
  auto& entry = client_session->replies.add(mid);
  time_ = ctx.time;
  auto reply = inner_->apply(cmd, ctx);
  if (reply.size() <= max_reply_bytes_)
    entry.reply = reply;
  return reply;
}

/// Precondition: the client has no session.
exactly_once::session_list::iterator exactly_once::make_session(std::string_view client) {
  if (sessions_.size() == max_clients) {
    index_.erase(sessions_.front().client);
    if (writers_.empty())
      sessions_.pop_front();
    else
      retired_.splice(retired_.end(), sessions_, sessions_.begin());
  }
  const auto created = sessions_.insert(sessions_.end(), session{std::string(client), {}});
  index_.emplace(created->client, created);
  return created;
}

const reply_cache::entry* exactly_once::find_applied(const request_id& id) const {
  const auto found = index_.find(id.client);
  return found == index_.end() ? nullptr : found->second->replies.find(id.mid);
}

bool exactly_once::may_have_evicted(const request_id& id) const {
  const auto found = index_.find(id.client);
  return sessions_.size() == max_clients || (found != index_.end() && found->second->replies.is_full());
}

std::unique_ptr<snapshot_writer> exactly_once::take_snapshot() { return std::make_unique<writer>(*this); }

std::unique_ptr<raft::snapshot_reader> exactly_once::make_snapshot_reader() const {
  return std::make_unique<reader>(inner_->make_snapshot_reader(), max_reply_bytes_);
}

void exactly_once::load_snapshot(raft::snapshot_reader& source) {
  auto& parsed = dynamic_cast<reader&>(source);
  retired_.splice(retired_.end(), sessions_);
  sessions_ = std::move(parsed.sessions);
  index_ = std::move(parsed.index);
  time_ = parsed.time();
  inner_->load_snapshot(*parsed.inner);
}

std::uint64_t exactly_once::checksum() const {
  troupe::stable_hasher hasher;
  hasher.add(troupe::checksum(*inner_));
  for (const auto& client_session : sessions_) {
    hasher.add(client_session.client);
    for (std::size_t i = 0; i < client_session.replies.size(); ++i) {
      hasher.add(client_session.replies[i].mid);
      hasher.add(client_session.replies[i].reply.value_or(""));
    }
  }
  return hasher.value();
}

} // namespace troupe::actors
