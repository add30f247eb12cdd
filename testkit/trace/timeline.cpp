// Merges the traces of several processes into one timeline.

#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <numeric>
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

/// Joins the parts of a map's key.
template <class... Parts>
std::string key_of(const Parts&... parts) {
  std::string key;
  (key.append(std::string_view(parts)).append(" "), ...);
  return key;
}

} // namespace

std::string message_key(const std::string& from, const value& message) {
  return from + ' ' + message.print();
}

timeline::timeline(std::vector<recording> files) : files_(std::move(files)) {
  align_clocks(files_);
  merge_records();
  bool has_network_causes = false;
  for (const auto& record : records_) {
    if (record.kind == event_kind::message) {
      has_actors_ = true;
      has_nodes_ = has_nodes_ || record.type == "submitted" || record.type == "from_node";
    } else if (record.kind == event_kind::network) {
      has_network_causes = has_network_causes || (record.cause != 0 && record.line != 0);
    } else if (record.kind == event_kind::actor) {
      has_user_actors_ = true;
    }
  }
  if (has_user_actors_)
    move_actors_before_effects();
  // The simulator writes violations and some output of foreign replicas later than they occur.
  if (files_.size() > 1 || !has_actors_)
    std::ranges::stable_sort(records_, {}, &trace_record::begin);
  index_records();
  if (!has_network_causes) {
    link_processes();
    link_nodes();
  }
  index_effects();
}

std::int64_t timeline::start_time() const {
  const auto first = std::min_element(
      files_.begin(), files_.end(), [](const auto& a, const auto& b) { return a.start_time < b.start_time; });
  return first == files_.end() ? 0 : first->start_time;
}

void timeline::merge_records() {
  if (files_.size() == 1) {
    records_ = std::exchange(files_.front().records, {});
    return;
  }
  std::size_t count = 0;
  for (std::uint32_t file_index = 0; file_index < files_.size(); ++file_index) {
    const auto base = file_index * ids_per_file;
    for (auto& record : files_[file_index].records) {
      record.file = file_index;
      record.id += record.id == 0 ? 0 : base;
      record.cause += record.cause == 0 ? 0 : base;
      ++count;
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

/// An `actor` record gets its id before its handler runs, and is written afterwards. So the records that the
/// handler has caused directly precede it, with higher ids.
void timeline::move_actors_before_effects() {
  constexpr std::ptrdiff_t max_distance = 1000; // bounds the time for a file whose ids descend
  for (auto record = records_.begin(); record != records_.end(); ++record) {
    if (record->kind != event_kind::actor)
      continue;
    auto first = record;
    while (first != records_.begin() && record - first < max_distance && std::prev(first)->id > record->id &&
           std::prev(first)->begin == record->begin)
      --first;
    std::rotate(first, record, std::next(record));
  }
}

/// Returns the slot of `by_id_` that has this id, or else the free one for it. The ids of a file are
/// consecutive, so they do not collide with each other, and spare the cache.
std::size_t timeline::slot_of(std::uint64_t id) const {
  constexpr std::uint64_t golden_ratio = 0x9E3779B97F4A7C15;
  const auto step = (id * golden_ratio >> 32U) | 1U; // an odd step reaches all slots
  for (auto slot = id;; slot += step)
    if (const auto entry = by_id_[slot &= by_id_.size() - 1]; entry == 0 || records_[entry - 1].id == id)
      return slot;
}

/// Of records with the same id, the first counts.
void timeline::index_records() {
  by_id_.resize(std::bit_ceil(2 * records_.size() + 1));
  for (std::uint32_t position = 0; position < records_.size(); ++position) {
    const auto& record = records_[position];
    if (auto& entry = by_id_[slot_of(record.id)]; entry == 0 && record.id != 0)
      entry = position + 1;
    if (record.kind == event_kind::note && record.event == "name")
      names_[record.replica] = record.text.str();
  }
}

/// A counting sort. Entry 0 stands for the records without a known cause.
void timeline::index_effects() {
  std::vector<std::uint32_t> causes;
  causes.reserve(records_.size());
  first_effect_.resize(records_.size() + 2);
  for (const auto& record : records_)
    ++first_effect_[causes.emplace_back(by_id_[slot_of(record.cause)])];
  std::partial_sum(first_effect_.begin(), first_effect_.end(), first_effect_.begin());
  effects_.resize(records_.size());
  for (auto position = static_cast<std::uint32_t>(records_.size()); position-- > 0;)
    effects_[--first_effect_[causes[position]]] = position;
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
      requests[key_of(record.to, record.mid)].push_back({record.begin, record.id});
    if (record.type != "outbound" && record.type != "to_peers")
      continue;
    const auto content = parse(record.content);
    for (const auto& item : content["messages"].items) {
      sent[message_key(record.replica, item["message"])].push_back({record.begin, record.id});
      links[key_of(record.replica, item["to"].text, item["message"]["type"].text)].push_back(
          {record.begin, record.id});
    }
  }
  const bool is_aligned =
      std::ranges::any_of(files_, [&](const auto& file) { return file.clock != files_.front().clock; });
  const auto last_before = [&](const std::vector<send_event>& list, std::int64_t time_ns) -> std::uint64_t {
    const auto after = std::partition_point(list.begin(), list.end(), [time_ns](const send_event& event) {
      return event.at <= time_ns + max_skew_ns;
    });
    if (after != list.begin())
      return std::prev(after)->id;
    return is_aligned && after->at <= time_ns + max_alignment_error_ns ? after->id : 0;
  };
  std::set<std::uint64_t> linked_inputs;
  for (auto& record : records_) {
    if ((record.type == "received" || record.type == "from_peer") && record.kind == event_kind::message) {
      const auto content = parse(record.content);
      const auto found = sent.find(message_key(content["from"].text, content["message"]));
      auto* const input = find_mutable(record.cause); // a `datagram` or `link_events`
      if (found == sent.end() || !input)
        continue;
      // One read of a server can hold several messages. The first is its cause; the others link to their
      // sends.
      auto& effect = linked_inputs.insert(input->id).second ? *input : record;
      effect.cause = last_before(found->second, record.begin);
    } else if (record.type == "client_request" && record.kind == event_kind::message) {
      const auto found = requests.find(key_of(record.replica, parse(record.content)["id"]["MID"].text));
      auto* const datagram = find_mutable(record.cause);
      if (found != requests.end() && datagram)
        datagram->cause = last_before(found->second, record.begin);
    } else if (record.kind == event_kind::network && record.cause == 0) {
      const auto found = links.find(key_of(record.from, record.to, record.type));
      if (found != links.end())
        record.cause = last_before(found->second, record.begin);
    }
  }
}

/// Links what a node has received to the record in which it was sent. Of several messages in one read, the
/// first is the cause.
void timeline::link_nodes() {
  if (!has_nodes_)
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

trace_record* timeline::find_mutable(std::uint64_t id) {
  const auto entry = by_id_[slot_of(id)];
  return entry == 0 ? nullptr : &records_[entry - 1];
}

const trace_record* timeline::find(std::uint64_t id) const {
  const auto entry = by_id_[slot_of(id)];
  return entry == 0 ? nullptr : &records_[entry - 1];
}

std::vector<const trace_record*> timeline::effects_of(const trace_record& record) const {
  std::vector<const trace_record*> effects;
  if (const auto entry = by_id_[slot_of(record.id)]; entry != 0)
    for (auto i = first_effect_[entry]; i < first_effect_[entry + 1]; ++i)
      effects.push_back(&records_[effects_[i]]);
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

} // namespace troupe::trace
