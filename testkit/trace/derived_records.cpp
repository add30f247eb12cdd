// Derives what a replica process cannot record: the end of its own trace, and the fate of its messages.

#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <map>
#include <optional>

namespace troupe::trace {

namespace {

/// Files that are ended together differ by less than this.
constexpr std::int64_t max_end_difference_ns = 100'000'000;
/// A message may still be on its way for this long, unless a later one of its link has arrived.
constexpr std::int64_t max_flight_ns = 1'000'000'000;

/// A running node records a tick five times a second, so its trace ends less than this before its process.
constexpr std::int64_t max_silence_ns = 1'000'000'000;

/// The time that the file of one process covers.
struct lifetime {
  std::int64_t from = 0;
  std::int64_t to = 0;
  bool has_exited = false;
};

lifetime lifetime_of(const recording& file) {
  const auto exit = std::ranges::find(file.records, "exit", &trace_record::event);
  const bool has_exited = exit != file.records.end();
  return {file.records.empty() ? file.start_time : file.records.front().begin,
          has_exited ? exit->begin : file.end_time(), has_exited};
}

bool has_recorded_crash(const std::vector<recording>& files, const std::string& replica, lifetime life) {
  return std::ranges::any_of(files, [&](const recording& file) {
    return file.replica.empty() && std::ranges::any_of(file.records, [&](const trace_record& record) {
             return record.event == "crash" && record.replica == replica && record.begin >= life.from &&
                    record.begin <= life.to;
           });
  });
}

/// When a peer has seen that the connection from a process has closed, soon after the end of its file.
std::optional<std::int64_t> find_disconnection(const std::vector<recording>& files, const recording& ended) {
  if (ended.complete || (!ended.records.empty() && ended.records.back().event == "unknown"))
    return std::nullopt; // only its tracing has stopped
  const auto from = ended.end_time();
  auto earliest = INT64_MAX, restart = INT64_MAX;
  for (const auto& file : files) {
    if (file.replica == ended.replica && file.start_time > from)
      restart = std::min(restart, file.start_time);
    for (const auto& record : file.records)
      if (record.begin >= from && record.type == "connection_closed" &&
          parse(record.content)["peer"].text == ended.replica)
        earliest = std::min(earliest, record.sent);
  }
  return earliest < std::min(restart, from + max_silence_ns) ? std::optional(std::max(earliest, from))
                                                             : std::nullopt;
}

void add_trace_ends(const std::vector<recording>& files, std::vector<trace_record>& derived) {
  auto run_end = INT64_MIN;
  for (const auto& file : files)
    run_end = std::max(run_end, file.end_time());
  for (std::uint32_t i = 0; i < files.size(); ++i) {
    const auto& file = files[i];
    const auto life = lifetime_of(file);
    if (file.replica.empty() || life.has_exited ||
        life.to + (file.complete ? max_end_difference_ns : 0) >= run_end ||
        has_recorded_crash(files, file.replica, life))
      continue;
    auto& note = derived.emplace_back();
    const auto gone_at = find_disconnection(files, file);
    note.event = note.keep("unknown");
    note.replica = note.keep(file.replica);
    note.text = note.keep(gone_at         ? "it was killed, between the end of its trace and this time"
                          : file.complete ? "its trace ends here"
                                          : "its trace ends here: it was killed, or its file was cut short");
    note.sent = life.to;
    note.begin = note.end = gone_at.value_or(life.to);
    note.file = i;
  }
}

/// Matches the peer messages that course replicas have sent with those that they have received.
class delivery_matcher {
 public:
  explicit delivery_matcher(const std::vector<recording>& files) {
    for (const auto& file : files) {
      const auto life = lifetime_of(file);
      lifetimes_[file.replica].emplace(life.from, life);
      for (const auto& record : file.records)
        if (record.type == "outbound" && record.to == "network")
          add_sends(record, file.members);
    }
    for (const auto& file : files)
      for (const auto& record : file.records)
        if (record.type == "received")
          match(record);
  }

  void add_losses(std::vector<trace_record>& derived) const {
    for (const auto& [ends, state] : links_)
      for (const auto& [identity, message] : state.unmatched)
        if (const auto outcome = outcome_of(identity.second, ends.second, state)) {
          auto& loss = derived.emplace_back();
          loss.kind = event_kind::network;
          loss.event = loss.keep("network");
          loss.cause = message.sender->id;
          loss.from = loss.keep(ends.first);
          loss.to = loss.keep(ends.second);
          loss.type = loss.keep(message.type);
          loss.outcome = loss.keep(*outcome);
          loss.sent = loss.begin = loss.end = identity.second;
          loss.file = message.sender->file;
        }
  }

 private:
  struct sent_message {
    const trace_record* sender;
    std::string type;
  };
  struct link_state {
    std::multimap<std::pair<std::string, std::int64_t>, sent_message> unmatched; ///< by content and time
    std::map<std::int64_t, std::int64_t> arrivals;                               ///< by the time of sending
  };

  void add_sends(const trace_record& record, const std::vector<std::string>& members) {
    const auto content = parse(record.content);
    for (const auto& item : content["messages"].items)
      for (const auto& to : members)
        if (to != record.replica && (item["to"].text == to || item["to"].text == "FFFF"))
          links_[{record.replica.str(), to}].unmatched.emplace(
              std::pair(item["message"].print(), record.begin),
              sent_message{&record, item["message"]["type"].text});
  }

  /// Of identical messages, the latest one counts as arrived. If the clocks could not be aligned well, it may
  /// seem to have been sent after its arrival.
  void match(const trace_record& record) {
    const auto content = parse(record.content);
    const auto text = content["message"].print();
    auto& state = links_[{content["from"].text, record.replica.str()}];
    auto sent = state.unmatched.upper_bound({text, record.begin});
    if (sent != state.unmatched.begin() && std::prev(sent)->first.first == text)
      --sent;
    if (sent == state.unmatched.end() || sent->first.first != text)
      return;
    state.arrivals.emplace(sent->first.second, record.begin);
    state.unmatched.erase(sent);
  }

  /// Returns nullopt if the message may have arrived at a time that the receiver's files do not cover.
  std::optional<std::string_view> outcome_of(std::int64_t sent_at, const std::string& receiver,
                                             const link_state& state) const {
    const auto lives = lifetimes_.find(receiver);
    if (lives == lifetimes_.end() || sent_at < lives->second.begin()->first)
      return std::nullopt;
    const auto& life = std::prev(lives->second.upper_bound(sent_at))->second;
    const auto later = state.arrivals.upper_bound(sent_at);
    if (sent_at + max_flight_ns <= life.to || (later != state.arrivals.end() && later->second <= life.to))
      return "lost";
    if (life.has_exited)
      return sent_at + max_end_difference_ns < life.to ? "lost" : "dead";
    return std::nullopt;
  }

  std::map<std::string, std::map<std::int64_t, lifetime>> lifetimes_; ///< by replica and start
  std::map<std::pair<std::string, std::string>, link_state> links_;   ///< by sender and receiver
};

} // namespace

std::vector<trace_record> derive_records(const std::vector<recording>& files) {
  std::vector<trace_record> derived;
  if (files.size() < 2)
    return derived;
  if (std::ranges::none_of(files, [](const recording& file) { return file.replica.empty(); }))
    delivery_matcher(files).add_losses(derived);
  add_trace_ends(files, derived);
  return derived;
}

} // namespace troupe::trace
