// Exports a ShiViz log. Each event has two lines: the host with its vector clock, and a description.

#include "app/trace/export/exporter.hpp"
#include "app/trace/export/labels.hpp"

#include <algorithm>
#include <charconv>
#include <unordered_map>
#include <vector>

namespace troupe::trace {

namespace {

/// The host for events that belong to no replica or client.
constexpr auto global_host = "global";
/// Line 1 is ShiViz's parsing regex. Line 2 is the delimiter between runs, which is empty for a single run.
constexpr auto shiviz_preamble = "(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)\n\n";

class shiviz_exporter : public exporter {
 public:
  shiviz_exporter(std::string& out, shiviz_hosts hosts)
      : out_(out), per_actor_(hosts == shiviz_hosts::actors) {
    out_ += shiviz_preamble;
  }

  void add(const trace_record& record) override {
    if (record.event == "end")
      return;
    const auto host = host_index(host_of(record));
    auto& clock = hosts_[host].clock;
    if (const auto cause = clock_refs_.find(record.cause); record.cause != 0 && cause != clock_refs_.end())
      merge(clock, cause->second);
    clock.resize(std::max(clock.size(), host + 1));
    ++clock[host];
    if (record.id != 0 && record.kind != event_kind::note)
      clock_refs_[record.id] = save_clock(clock);
    write(host, record);
  }

  void finish() override {}

 private:
  using count = std::uint32_t;
  struct host_clock {
    std::string name;   ///< without whitespace
    std::string quoted; ///< as JSON
    std::vector<count> clock;
  };
  /// The location of a vector clock in `saved_clocks_`.
  struct clock_ref {
    std::size_t begin;
    std::size_t size;
  };

  std::string host_of(const trace_record& record) const {
    std::string name = process_of(record);
    if (per_actor_ && record.kind == event_kind::message)
      name += '/' + record.to;
    else if (per_actor_ && record.kind == event_kind::network && !is_client_id(name))
      name += "/network";
    if (name.empty())
      name = global_host;
    std::replace_if(
        name.begin(), name.end(), [](unsigned char ch) { return ch <= ' ' || ch == 0x7F; }, '_');
    return name;
  }

  std::size_t host_index(const std::string& name) {
    const auto [entry, is_new] = host_indexes_.try_emplace(name, hosts_.size());
    if (is_new)
      hosts_.push_back({name, quote_json(name), {}});
    return entry->second;
  }

  void merge(std::vector<count>& clock, const clock_ref& other) const {
    clock.resize(std::max(clock.size(), other.size));
    for (std::size_t i = 0; i < other.size; ++i)
      clock[i] = std::max(clock[i], saved_clocks_[other.begin + i]);
  }

  clock_ref save_clock(const std::vector<count>& clock) {
    saved_clocks_.insert(saved_clocks_.end(), clock.begin(), clock.end());
    return {saved_clocks_.size() - clock.size(), clock.size()};
  }

  void write(std::size_t host, const trace_record& record) {
    const auto& source = hosts_[host];
    out_ += source.name;
    auto separator = " {";
    for (std::size_t i = 0; i < source.clock.size(); ++i) {
      if (source.clock[i] == 0)
        continue;
      out_ += separator;
      out_ += hosts_[i].quoted;
      out_ += ':';
      char digits[20];
      out_.append(digits, std::to_chars(digits, digits + sizeof digits, source.clock[i]).ptr);
      separator = ",";
    }
    out_ += "}\n";
    if (!per_actor_ && record.kind == event_kind::message) {
      out_ += record.to;
      out_ += ": ";
    }
    out_ += title_of(record);
    if (!record.raft.empty()) {
      out_ += " => ";
      out_ += parse(record.raft).print();
    }
    out_ += '\n';
  }

  std::string& out_;
  bool per_actor_;
  std::vector<host_clock> hosts_;
  std::unordered_map<std::string, std::size_t> host_indexes_;
  std::unordered_map<std::uint64_t, clock_ref> clock_refs_; ///< by record id
  std::vector<count> saved_clocks_;                         ///< all vector clocks, concatenated
};

} // namespace

std::unique_ptr<exporter> to_shiviz(std::string& out, shiviz_hosts hosts) {
  return std::make_unique<shiviz_exporter>(out, hosts);
}

} // namespace troupe::trace
