// Merges the traces of several processes into one timeline.

#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace troupe::trace {

namespace {

/// Record ids are per process, so each file's ids are offset by a multiple of this.
constexpr std::uint64_t ids_per_file = 1'000'000'000;

/// Tolerated timestamp skew between processes on one machine.
constexpr std::int64_t max_skew_ns = 50'000;

/// The same after the clocks of several machines have been aligned. A node resends nothing that quickly.
constexpr std::int64_t max_alignment_error_ns = 10'000'000;

using retry_list = std::vector<std::pair<std::string, std::string>>;

/// Finds the retries of course clients in the replicas' files alone.
class retry_matcher {
 public:
  retry_list match(const timeline& timeline) {
    for (const auto& record : timeline.records())
      if (record.type == "client_request")
        for (const auto& request : requests_in(record))
          on_request(request, record.begin);
      else if (record.type == "send_reply")
        for (const auto& reply : replies_in(record))
          on_reply(reply, record.begin);
    retry_list retries;
    for (const auto& [mid, deadline, is_ambiguous, candidates] : rejections_)
      if (!is_ambiguous && candidates.size() == 1)
        retries.emplace_back(mid, candidates.front());
    return retries;
  }

 private:
  struct rejection {
    std::string mid;
    std::int64_t deadline = 0;             ///< for the retry
    bool is_ambiguous = false;             ///< an equal request was waiting for its retry too
    std::vector<std::string> candidates{}; ///< the MIDs of the equal requests that followed
  };
  /// The requests of one client that have the same command.
  struct equal_requests {
    std::int64_t max_delay_ns = 0;
    std::optional<std::size_t> last_rejection{};
  };

  /// Returns the last rejection among these requests, unless it is too late for its retry.
  rejection* recent_rejection(const equal_requests& group, std::int64_t now) {
    auto* const last = group.last_rejection ? &rejections_[*group.last_rejection] : nullptr;
    return last && now <= last->deadline ? last : nullptr;
  }

  void on_request(const value& request, std::int64_t now) {
    const auto& id = request["id"];
    const auto& command = request["command"];
    auto& group = groups_[id["client"].text + ' ' + command.print()];
    // A client often reads a key again, but rarely writes the same value again.
    const bool is_read = !command.items.empty() && command.items.front().text == "GET";
    group.max_delay_ns = is_read ? 100'000'000 : 1'000'000'000;
    const bool is_new = group_of_.emplace(id.print(), &group).second;
    if (auto* const rejected = recent_rejection(group, now); rejected && is_new)
      rejected->candidates.push_back(id["MID"].text);
  }

  void on_reply(const value& reply, std::int64_t now) {
    const auto found = group_of_.find(reply["id"].print());
    if (reply["type"].text == "client_ok" || found == group_of_.end())
      return;
    auto& group = *found->second;
    const auto* const earlier = recent_rejection(group, now);
    const bool is_ambiguous = earlier && (earlier->candidates.empty() || earlier->is_ambiguous);
    group.last_rejection = rejections_.size();
    rejections_.push_back({reply["id"]["MID"].text, now + group.max_delay_ns, is_ambiguous});
  }

  std::map<std::string, equal_requests> groups_;    ///< by client and command
  std::map<std::string, equal_requests*> group_of_; ///< by client and MID
  std::vector<rejection> rejections_;
};

} // namespace

std::string message_key(const std::string& from, const value& message) {
  return from + ' ' + message.print();
}

timeline::timeline(std::vector<recording> files) : files_(std::move(files)) {
  align_clocks(files_);
  merge_records();
  // The simulator writes violations and some output of foreign replicas later than they occur.
  const auto is_message = [](const trace_record& record) { return record.kind == event_kind::message; };
  if (files_.size() > 1 || std::none_of(records_.begin(), records_.end(), is_message))
    std::ranges::stable_sort(records_, {}, &trace_record::begin);
  for (std::size_t i = 0; i < records_.size(); ++i)
    if (records_[i].id != 0)
      by_id_.emplace(records_[i].id, i);
  const bool has_network_causes =
      std::any_of(records_.begin(), records_.end(), [](const trace_record& record) {
        return record.kind == event_kind::network && record.cause != 0 && record.line != 0;
      });
  if (!has_network_causes) {
    link_processes();
    link_nodes();
  }
  for (std::size_t i = 0; i < records_.size(); ++i)
    if (records_[i].cause != 0)
      by_cause_.emplace(records_[i].cause, i);
}

std::int64_t timeline::start_time() const {
  const auto first = std::min_element(
      files_.begin(), files_.end(), [](const auto& a, const auto& b) { return a.start_time < b.start_time; });
  return first == files_.end() ? 0 : first->start_time;
}

std::map<std::string, std::string> timeline::member_names() const {
  std::map<std::string, std::string> names;
  for (const auto& record : records_)
    if (record.event == "name")
      names[record.replica] = record.text;
  return names;
}

void timeline::merge_records() {
  std::size_t count = 0;
  for (const auto& file : files_)
    count += file.records.size();
  for (std::size_t file_index = 0; file_index < files_.size(); ++file_index) {
    const auto base = file_index * ids_per_file;
    for (auto& record : files_[file_index].records) {
      record.file = file_index;
      record.id += record.id == 0 ? 0 : base;
      record.cause += record.cause == 0 ? 0 : base;
    }
  }
  auto derived = derive_records(files_);
  records_.reserve(count + derived.size());
  for (auto& file : files_)
    std::ranges::move(std::exchange(file.records, {}), std::back_inserter(records_));
  for (auto id = files_.size() * ids_per_file; auto& record : derived) {
    record.id = ++id;
    records_.push_back(std::move(record));
  }
}

/// Links receives to sends by message content. Among identical messages, the latest preceding send wins.
void timeline::link_processes() {
  struct send_event {
    std::int64_t at;
    std::uint64_t id;
  };
  std::map<std::string, std::vector<send_event>> sent;     // by sender and content
  std::map<std::string, std::vector<send_event>> links;    // by sender, receiver and type
  std::map<std::string, std::vector<send_event>> requests; // by replica and MID
  for (const auto& record : records_) {
    if (record.kind == event_kind::network && !record.mid.empty())
      requests[record.to + ' ' + record.mid].push_back({record.begin, record.id});
    if (record.type != "outbound" && record.type != "to_peers")
      continue;
    const auto content = parse(record.content);
    for (const auto& item : content["messages"].items) {
      sent[message_key(record.replica, item["message"])].push_back({record.begin, record.id});
      links[record.replica + ' ' + item["to"].text + ' ' + item["message"]["type"].text].push_back(
          {record.begin, record.id});
    }
  }
  const auto last_before = [](const std::vector<send_event>& list, std::int64_t time_ns) -> std::uint64_t {
    const auto after = std::partition_point(list.begin(), list.end(), [time_ns](const send_event& event) {
      return event.at <= time_ns + max_skew_ns;
    });
    return after == list.begin() ? 0 : std::prev(after)->id;
  };
  std::set<std::uint64_t> linked_inputs;
  for (auto& record : records_) {
    if ((record.type == "received" || record.type == "from_peer") && record.kind == event_kind::message) {
      const auto content = parse(record.content);
      const auto found = sent.find(message_key(content["from"].text, content["message"]));
      const auto input = by_id_.find(record.cause); // a `datagram` or `link_events`
      if (found == sent.end() || input == by_id_.end())
        continue;
      // One read of a server can hold several messages. The first is its cause; the others link to their
      // sends.
      auto& effect = linked_inputs.insert(input->first).second ? records_[input->second] : record;
      effect.cause = last_before(found->second, record.begin);
    } else if (record.type == "client_request" && record.kind == event_kind::message) {
      const auto found = requests.find(record.replica + ' ' + parse(record.content)["id"]["MID"].text);
      const auto datagram = by_id_.find(record.cause);
      if (found != requests.end() && datagram != by_id_.end())
        records_[datagram->second].cause = last_before(found->second, record.begin);
    } else if (record.kind == event_kind::network && record.cause == 0) {
      const auto found = links.find(record.from + ' ' + record.to + ' ' + record.type);
      if (found != links.end())
        record.cause = last_before(found->second, record.begin);
    }
  }
}

/// Links what a node has received to the record in which it was sent. Of several messages in one read, the
/// first is the cause.
void timeline::link_nodes() {
  if (std::ranges::count(records_, "from_node", &trace_record::type) == 0)
    return;
  std::map<std::string, std::uint64_t> sends; // the latest, by sender and content
  auto added = records_.begin();
  for (auto& record : records_) {
    if (record.type != "from_node")
      continue;
    for (; added != records_.end() && added->begin <= record.begin + max_alignment_error_ns; ++added)
      if (added->type == "to_node")
        for (const auto content = parse(added->content); const auto& message : content["messages"].items)
          sends[message_key(added->replica, message)] = added->id;
    const auto content = parse(record.content);
    for (const auto& message : content["messages"].items)
      if (const auto found = sends.find(message_key(content["from"].text, message));
          found != sends.end() && record.cause == 0)
        record.cause = found->second;
  }
}

const trace_record* timeline::find(std::uint64_t id) const {
  const auto found = id == 0 ? by_id_.end() : by_id_.find(id);
  return found == by_id_.end() ? nullptr : &records_[found->second];
}

std::vector<const trace_record*> timeline::effects_of(const trace_record& record) const {
  std::vector<std::size_t> positions;
  const auto [first, last] = by_cause_.equal_range(record.id);
  for (auto i = first; i != last && record.id != 0; ++i)
    positions.push_back(i->second);
  std::sort(positions.begin(), positions.end());
  std::vector<const trace_record*> effects;
  for (const auto position : positions)
    effects.push_back(&records_[position]);
  return effects;
}

std::vector<const trace_record*> timeline::path_to(const trace_record& record) const {
  std::vector<const trace_record*> path;
  // The length bound guards against cycles in a corrupt file.
  for (const auto* step = &record; step && path.size() <= records_.size(); step = cause_of(*step))
    path.push_back(step);
  std::reverse(path.begin(), path.end());
  return path;
}

std::vector<std::pair<std::string, std::string>> retried_requests(const timeline& timeline) {
  retry_list retries;
  const trace_record* rejection = nullptr; // set if the previous client event was a redirect or fail
  std::map<std::string, const trace_record*> requests; // by MID
  // Records of foreign replicas have no causes, and a chaos client may go on with another request.
  const auto repeats = [](const trace_record& next, const trace_record& first) {
    return next.content.empty() ||
           (next.key == first.key && parse(next.content)["value"].text == parse(first.content)["value"].text);
  };
  for (const auto& record : timeline.records()) {
    if (record.kind != event_kind::network || record.mid.empty())
      continue;
    requests.emplace(record.mid, &record);
    if (rejection && record.from == rejection->to && record.cause == rejection->cause &&
        record.mid != rejection->mid && repeats(record, *requests[rejection->mid]))
      retries.emplace_back(rejection->mid, record.mid);
    rejection =
        record.outcome == "sent" && (record.type == "redirect" || record.type == "fail") ? &record : nullptr;
  }
  return requests.empty() ? retry_matcher().match(timeline) : retries;
}

} // namespace troupe::trace
