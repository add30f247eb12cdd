// Snapshot format of the sessions, which precede the inner state machine's snapshot. The numbers and strings
// are those of protocol/snapshot_format.hpp.
//
//   header, client count
//   client, request count       per client, least recently used first, followed by:
//   MID, 1, reply  or  MID, 0   per request, oldest first; 0 if the reply was too large to cache
//   overflow label, count       unless the overflow is empty, as in the course replica; then its requests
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
constexpr std::string_view overflow_label = "overflow ";
constexpr std::string_view time_label = "time ";
constexpr std::string_view footer = "state\n";

std::string overflow_key(std::string_view client, std::string_view mid) {
  std::string key;
  write_text(key, client);
  return key += mid;
}

} // namespace

/// Serializes the sessions as of its construction, followed by the inner state.
class exactly_once::writer final : public snapshot_writer {
 public:
  bool is_abandoned() const override { return inner_ && inner_->is_abandoned(); }
  explicit writer(exactly_once& owner)
      : owner_(owner), inner_(owner.inner().take_snapshot()), time_(owner.time_) {
    sessions_.reserve(owner.sessions_.size());
    for (const auto& client_session : owner.sessions_)
      sessions_.push_back(&client_session);
    client_count_ = sessions_.size();
    if (owner.overflow().size() > 0)
      sessions_.push_back(&owner.overflow_.front());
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
  void before_push(const session& client_session) { original_of(client_session); }
  /// Must be called before the oldest reply is removed from the session.
  void before_pop(const session& client_session) {
    if (auto& original = original_of(client_session); original.evicted.size() < original.count)
      original.evicted.push_back(client_session.replies[0]);
  }

 private:
  /// A session that was modified after the snapshot began.
  struct changed_session {
    std::size_t count;                       ///< original number of replies
    std::vector<reply_cache::entry> evicted; ///< those evicted since, oldest first
  };

  changed_session& original_of(const session& client_session) {
    return changed_.try_emplace(&client_session, changed_session{client_session.replies.size(), {}})
        .first->second;
  }

  /// Appends until `out` has reached `size_limit` bytes.
  void write_sessions(std::string& out, std::size_t size_limit) {
    if (!std::exchange(header_written_, true)) {
      out += header;
      write_number(out, client_count_);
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
      if (next_session_ < client_count_)
        write_text(out, client_session.client);
      else
        out += overflow_label;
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
  std::vector<const session*> sessions_; ///< in LRU order, and then the overflow
  std::size_t client_count_ = 0;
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
  session_list overflow{1};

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
  void read_overflow() {
    const auto request_count = parser_.number();
    if (parser_.stopped())
      return;
    if (request_count == 0)
      return parser_.fail("overflow without requests");
    begin_replies(overflow.front(), request_count);
  }
  void begin_replies(session& owner, std::size_t count) {
    replies_ = &owner.replies;
    requests_left_ = count;
    part_ = part::replies;
  }
  void read_footer() {
    if (overflow.front().replies.size() == 0 && parser_.accept(overflow_label))
      return read_overflow();
    if (parser_.accept(time_label))
      time_ = {static_cast<std::int64_t>(parser_.number(max_wall_time.ms))};
    parser_.expect(footer);
    advance_to(part::state);
  }
  void read_client() {
    const auto client = parser_.text();
    const auto request_count = parser_.number(max_cached_per_client, "too many requests for one client");
    if (parser_.stopped())
      return;
    if (index.contains(client))
      return parser_.fail("duplicate client");
    if (request_count == 0)
      return parser_.fail("client without requests");
    const auto added = sessions.insert(sessions.end(), session{std::string(client), {}});
    index.emplace(added->client, added);
    --clients_left_;
    begin_replies(*added, request_count);
  }
  void read_request() {
    const auto mid = parser_.text();
    const bool has_reply = parser_.number(1, "invalid reply flag") == 1;
    const auto reply = has_reply ? std::optional(parser_.text()) : std::nullopt;
    if (parser_.stopped())
      return;
    if (replies_->find(mid))
      return parser_.fail("duplicate request");
    if (reply && reply->size() > max_reply_bytes_)
      return parser_.fail("reply too long");
    replies_->push({std::string(mid), std::optional<std::string>(reply)});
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
  reply_cache* replies_ = nullptr; ///< those that are being read
  std::size_t requests_left_ = 0;
};

exactly_once::exactly_once(state_machine_factory make_state, const router_options& limits)
    : wrapped_state(std::move(make_state)), max_reply_bytes_(limits.max_cached_reply_bytes),
      max_overflow_bytes_(limits.reply_overflow_bytes) {}

std::optional<std::string> exactly_once::apply(const command& cmd, const apply_context& ctx) {
  if (writers_.empty() && !retired_.empty())
    retired_.pop_front();
  if (const auto* const cached = find_applied(ctx.request))
    return cached->reply;
  auto reply = execute(cmd, ctx);
  const auto& [client, mid] = ctx.request;
  const auto found = index_.find(client);
  const auto client_session = found == index_.end() ? make_session(client) : found->second;
  sessions_.splice(sessions_.end(), sessions_, client_session); // most recently used
  if (client_session->replies.size() == max_cached_per_client)
    add_to_overflow(client, pop_reply(*client_session));
  push_reply(*client_session, {mid, reply.size() <= max_reply_bytes_ ? std::optional(reply) : std::nullopt});
  return reply;
}

void exactly_once::push_reply(session& to, reply_cache::entry added) {
  for (auto* const snapshot : writers_)
    snapshot->before_push(to);
  to.replies.push(std::move(added));
}

reply_cache::entry exactly_once::pop_reply(session& from) {
  for (auto* const snapshot : writers_)
    snapshot->before_pop(from);
  return from.replies.pop();
}

void exactly_once::add_to_overflow(std::string_view client, reply_cache::entry evicted) {
  push_reply(overflow_.front(), {overflow_key(client, evicted.mid), std::move(evicted.reply)});
  while (overflow().bytes() > max_overflow_bytes_)
    pop_reply(overflow_.front());
}

/// Precondition: the client has no session.
exactly_once::session_list::iterator exactly_once::make_session(std::string_view client) {
  if (sessions_.size() == max_clients) {
    const auto& oldest = sessions_.front();
    for (std::size_t i = 0; i < oldest.replies.size(); ++i)
      add_to_overflow(oldest.client, oldest.replies[i]);
    index_.erase(oldest.client);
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
  const auto* const recent = found == index_.end() ? nullptr : found->second->replies.find(id.mid);
  return recent || overflow().size() == 0 ? recent : overflow().find(overflow_key(id.client, id.mid));
}

bool exactly_once::may_have_evicted(const request_id& id) const {
  const auto found = index_.find(id.client);
  return sessions_.size() == max_clients ||
         (found != index_.end() && found->second->replies.size() == max_cached_per_client);
}

std::unique_ptr<snapshot_writer> exactly_once::take_snapshot() { return std::make_unique<writer>(*this); }

std::unique_ptr<raft::snapshot_reader> exactly_once::make_snapshot_reader() const {
  return std::make_unique<reader>(make_inner_reader(), max_reply_bytes_);
}

void exactly_once::load_snapshot(raft::snapshot_reader& source) {
  auto& parsed = dynamic_cast<reader&>(source);
  retired_.splice(retired_.end(), sessions_);
  sessions_ = std::move(parsed.sessions);
  index_ = std::move(parsed.index);
  retired_.splice(retired_.end(), overflow_);
  overflow_ = std::move(parsed.overflow);
  time_ = parsed.time();
  inner().load_snapshot(*parsed.inner);
}

std::uint64_t exactly_once::checksum() const {
  troupe::stable_hasher hasher;
  hasher.add(troupe::checksum(inner()));
  const auto add_replies = [&](const reply_cache& replies) {
    for (std::size_t i = 0; i < replies.size(); ++i) {
      hasher.add(replies[i].mid);
      hasher.add(replies[i].reply.value_or(""));
    }
  };
  for (const auto& client_session : sessions_) {
    hasher.add(client_session.client);
    add_replies(client_session.replies);
  }
  add_replies(overflow());
  return hasher.value();
}

} // namespace troupe::actors
