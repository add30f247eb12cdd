// Snapshot format of the sessions, which precede the inner state machine's snapshot:
//
//   troupe-requests 1
//   clients <count>
//   <client><request count>\n    per client, least recently used first, followed by:
//   <MID><reply>                 per cached reply, oldest first
//   state
//
// A string is encoded as its length in bytes, a space, its bytes, and a newline. Numbers are decimal.

#include "actors/router/exactly_once.hpp"

#include "protocol/digest.hpp"
#include "protocol/snapshot_text.hpp"

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

namespace troupe::actors {

namespace {

constexpr std::string_view header = "troupe-requests 1\nclients ";
constexpr std::string_view footer = "state\n";

} // namespace

/// Incrementally serializes the sessions as of its construction. Retains anything that is evicted meanwhile.
class exactly_once::writer {
 public:
  explicit writer(const session_list& all) {
    sessions_.reserve(all.size());
    for (const auto& one : all)
      sessions_.push_back(&one);
  }

  /// Appends until `out` has reached `size_limit` bytes. Returns true when done.
  bool go_on(std::string& out, std::size_t stop) {
    if (!std::exchange(begun_, true)) {
      out += header;
      write_number(out, sessions_.size());
    }
    while (at_session_ < sessions_.size() && out.size() < stop)
      write_requests(out, stop);
    if (at_session_ < sessions_.size())
      return false;
    out += footer;
    return true;
  }

  /// Must be called before a reply is added to the session.
  void remembering(const session& s) {
    auto& kept = changed_.try_emplace(&s, changed_session{s.requests.size(), {}}).first->second;
    if (s.requests.is_full() && kept.forgotten.size() < kept.count)
      kept.forgotten.push_back(s.requests[0]);
  }
  /// Takes ownership of the least recently used session.
  void forgetting(session_list& all) { forgotten_.splice(forgotten_.end(), all, all.begin()); }

 private:
  /// A session that was modified after the snapshot began.
  struct changed_session {
    std::size_t count;                                    ///< original number of replies
    std::vector<remembered_requests::answered> forgotten; ///< those evicted since, oldest first
  };

  /// Writes at least one reply of the current session. Sessions are never empty.
  void write_requests(std::string& out, std::size_t stop) {
    const auto& s = *sessions_[at_session_];
    const auto changed = changed_.find(&s);
    const auto count = changed == changed_.end() ? s.requests.size() : changed->second.count;
    const auto gone = changed == changed_.end() ? 0 : changed->second.forgotten.size();
    if (at_request_ == 0) {
      write_text(out, s.client);
      write_number(out, count);
    }
    do {
      const auto& request =
          at_request_ < gone ? changed->second.forgotten[at_request_] : s.requests[at_request_ - gone];
      write_text(out, request.mid.view());
      write_text(out, request.answer());
    } while (++at_request_ < count && out.size() < stop);
    if (at_request_ < count)
      return;
    ++at_session_;
    at_request_ = 0;
  }

  bool begun_ = false;
  std::vector<const session*> sessions_; ///< in LRU order
  std::size_t at_session_ = 0;
  std::size_t at_request_ = 0; ///< within that session
  std::unordered_map<const session*, changed_session> changed_;
  session_list forgotten_; ///< retained because they may not be serialized yet
};

class exactly_once::reader : public raft::snapshot_reader {
 public:
  explicit reader(std::unique_ptr<raft::snapshot_reader> i) : inner(std::move(i)) {}

  std::optional<std::string> read(std::string_view data, bool is_all) override {
    text_.go_on(data, is_all);
    while (part_ != part::state && text_.attempt([this] { read_part(); })) {
    }
    if (text_.problem())
      return text_.problem();
    return part_ == part::state ? inner->read(data.substr(text_.at()), is_all) : std::nullopt;
  }
  wall_time time() const override { return inner->time(); }

  std::unique_ptr<raft::snapshot_reader> inner;
  session_list sessions;
  session_index index;

 private:
  enum class part { head, clients, requests, state };

  /// Has no effect if the input is incomplete.
  void read_part() {
    switch (part_) {
    case part::head:
      text_.expect(header);
      clients_left_ = text_.number(max_clients, "too many clients");
      return begin(part::clients);
    case part::clients:
      return clients_left_ > 0 ? read_client() : read_footer();
    case part::requests:
      return requests_left_ > 0 ? read_request() : begin(part::clients);
    case part::state:
      return;
    }
  }
  void read_footer() {
    text_.expect(footer);
    begin(part::state);
  }
  void read_client() {
    const auto client = text_.text();
    const auto requests = text_.number(remembered_requests::most, "too many requests for one client");
    if (text_.stopped())
      return;
    if (index.contains(client))
      return text_.fail("duplicate client");
    if (requests == 0)
      return text_.fail("client without requests");
    const auto added = sessions.insert(sessions.end(), session{std::string(client), {}});
    index.emplace(added->client, added);
    requests_left_ = requests;
    --clients_left_;
    part_ = part::requests;
  }
  void read_request() {
    const auto mid = text_.text();
    const auto answer = text_.text();
    if (text_.stopped())
      return;
    auto& requests = sessions.back().requests;
    if (requests.find(mid))
      return text_.fail("duplicate request");
    if (answer.size() > max_remembered_bytes)
      return text_.fail("reply too long");
    requests.add(mid).note(answer);
    --requests_left_;
  }
  void begin(part next) {
    if (!text_.stopped())
      part_ = next;
  }

  snapshot_text text_;
  part part_ = part::head;
  std::size_t clients_left_ = 0;
  std::size_t requests_left_ = 0;
};

exactly_once::exactly_once(std::unique_ptr<state_machine> inner) : inner_(std::move(inner)) {}
exactly_once::~exactly_once() = default;

std::string exactly_once::apply(const command& c, const occasion& o) {
  const auto& mid = o.request.mid;
  const auto found = index_.find(o.request.client);
  const auto s = found == index_.end() ? make_session(o.request.client) : found->second;
  if (const auto* const known = s->requests.find(mid))
    return std::string(known->answer());
  sessions_.splice(sessions_.end(), sessions_, s); // most recently used
  if (writer_)
    writer_->remembering(*s);
  auto& request = s->requests.add(mid);
  auto answer = inner_->apply(c, o);
  request.note(answer.size() > max_remembered_bytes ? std::string_view() : answer);
  return answer;
}

/// Precondition: the client has no session.
exactly_once::session_list::iterator exactly_once::make_session(std::string_view client) {
  if (sessions_.size() == max_clients) {
    index_.erase(sessions_.front().client);
    if (writer_)
      writer_->forgetting(sessions_);
    else
      sessions_.pop_front();
  }
  const auto made = sessions_.insert(sessions_.end(), session{std::string(client), {}});
  index_.emplace(made->client, made);
  return made;
}

std::optional<std::string_view> exactly_once::remembered(const request_id& id) const {
  const auto found = index_.find(id.client);
  const auto* request = found == index_.end() ? nullptr : found->second->requests.find(id.mid);
  return request ? std::optional(request->answer()) : std::nullopt;
}

bool exactly_once::may_have_forgotten(const request_id& id) const {
  const auto found = index_.find(id.client);
  return sessions_.size() == max_clients || (found != index_.end() && found->second->requests.is_full());
}

void exactly_once::begin_saving() {
  writer_ = std::make_unique<writer>(sessions_);
  inner_->begin_saving();
}

bool exactly_once::save_some(std::string& out, std::size_t bytes) {
  const auto stop = out.size() + std::min(bytes, out.max_size() - out.size());
  if (writer_) {
    if (!writer_->go_on(out, stop))
      return false;
    writer_.reset();
  }
  return out.size() < stop && inner_->save_some(out, stop - out.size());
}

std::unique_ptr<raft::snapshot_reader> exactly_once::make_reader() const {
  return std::make_unique<reader>(inner_->make_reader());
}

void exactly_once::install(raft::snapshot_reader& r) {
  auto& read = dynamic_cast<reader&>(r);
  writer_.reset();
  replaced_.splice(replaced_.end(), sessions_);
  sessions_ = std::move(read.sessions);
  index_ = std::move(read.index);
  inner_->install(*read.inner);
}

void exactly_once::free_some() {
  if (!replaced_.empty())
    replaced_.pop_front();
  inner_->free_some();
}

std::uint64_t exactly_once::digest() const {
  troupe::digest sum;
  sum.add(inner_->digest());
  for (const auto& s : sessions_) {
    sum.add(s.client);
    for (std::size_t i = 0; i < s.requests.size(); ++i) {
      sum.add(s.requests[i].mid.view());
      sum.add(s.requests[i].answer());
    }
  }
  return sum.value();
}

} // namespace troupe::actors
