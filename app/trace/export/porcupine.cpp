// Exports the client history and its linearization for the Porcupine visualizer.

#include "app/trace/export/complete_history.hpp"
#include "app/trace/export/exporter.hpp"
#include "app/trace/export/labels.hpp"
#include "protocol/quote.hpp"
#include "testkit/check/history/linearization.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>

namespace troupe::trace {

namespace {

using history::operation_kind;

constexpr std::size_t max_label_bytes = 40;

/// The visualizer needs small timestamps and shifts some by up to 16, so times are ranked and spaced out.
constexpr std::size_t time_step = 100;

std::string quote_label(const std::string& text) { return quote(text, max_label_bytes); }

std::string describe_result(const history::operation& op) {
  if (op.completion == history::completion::unknown)
    return " (no ok reply)";
  if (op.kind == operation_kind::get)
    return " -> " + quote_label(op.result.value_or(""));
  if (op.applied)
    return "";
  return op.result ? fmt::format(" -> not applied, found {}", quote_label(*op.result)) : " -> not applied";
}

std::string describe(const history::operation& op) {
  auto text = fmt::format("{} {}", to_string(op.kind), quote_label(op.key));
  if (op.kind == operation_kind::cas)
    text += fmt::format(" from {} to {}", quote_label(op.expected), quote_label(op.value));
  else if (op.kind == operation_kind::put || op.kind == operation_kind::append)
    text += ' ' + quote_label(op.value);
  return text + describe_result(op);
}

/// The visualizer interprets these strings as HTML.
std::string escape_html(const std::string& text) {
  std::string safe;
  for (const char ch : text)
    switch (ch) {
    case '<':
      safe += "&lt;";
      break;
    case '>':
      safe += "&gt;";
      break;
    case '&':
      safe += "&amp;";
      break;
    default:
      safe += ch;
    }
  return safe;
}

class porcupine_exporter : public exporter {
 public:
  porcupine_exporter(std::string& out, const history::check_limits& limits) : out_(out), limits_(limits) {}

  void add(const trace_record& record) override {
    clients_.add(record);
    latest_ = std::max({latest_, record.begin, record.end});
    if (record.kind == event_kind::note) {
      if (record.event != "end")
        annotate(record.begin, record.replica, title_of(record));
    } else if (record.raft.find("\"leader\"") != record.raft.npos) {
      const auto change = parse(record.raft);
      if (change["role"].text == "leader")
        annotate(record.begin, record.replica, "became leader");
    }
  }

  void finish() override {
    auto observed = finish_history(clients_);
    history_ = std::move(observed.operations);
    const auto keys = find_linearizations(history_, observed.writes_in_log, limits_);
    collect_times();
    assign_rows();
    out_ += "{\"Partitions\":[";
    for (std::size_t i = 0; i < keys.size(); ++i) {
      out_ += i == 0 ? "\n" : ",\n";
      write(keys[i]);
    }
    out_ += "\n],\"Annotations\":[";
    write_annotations();
    out_ += "\n]}\n";
  }

 private:
  void annotate(std::int64_t time_ns, const std::string& replica, const std::string& text) {
    const auto tag = replica.empty() ? std::string("global") : "replica " + replica;
    // Merge simultaneous annotations, which would otherwise overlap.
    auto& merged = annotations_[{time_ns, tag}];
    merged += (merged.empty() ? "" : "; ") + text;
  }

  std::int64_t end_of(const history::operation& op) const {
    return op.completion == history::completion::unknown ? latest_ + 1 : op.return_time;
  }

  void collect_times() {
    for (const auto& op : history_) {
      times_.push_back(op.call_time);
      times_.push_back(end_of(op));
    }
    for (const auto& [key, text] : annotations_)
      times_.push_back(key.first);
    std::sort(times_.begin(), times_.end());
    times_.erase(std::unique(times_.begin(), times_.end()), times_.end());
  }

  std::size_t time_of(std::int64_t time_ns) const {
    return time_step *
           static_cast<std::size_t>(std::lower_bound(times_.begin(), times_.end(), time_ns) - times_.begin());
  }

  /// Operations in one visualizer row must not overlap. An unanswered request stays open forever, so a client
  /// may need several rows.
  void assign_rows() {
    std::map<std::string, std::vector<std::size_t>> by_client;
    for (std::size_t i = 0; i < history_.size(); ++i)
      by_client[history_[i].client].push_back(i);
    rows_.resize(history_.size());
    std::size_t first = 0;
    for (auto& [client, positions] : by_client) {
      std::stable_sort(positions.begin(), positions.end(),
                       [this](auto a, auto b) { return history_[a].call_time < history_[b].call_time; });
      std::vector<std::int64_t> busy_until;
      for (const auto i : positions) {
        const auto& op = history_[i];
        const auto free_row =
            std::find_if(busy_until.begin(), busy_until.end(), [&](auto end) { return end < op.call_time; });
        rows_[i] = first + static_cast<std::size_t>(free_row - busy_until.begin());
        if (free_row == busy_until.end())
          busy_until.push_back(end_of(op));
        else
          *free_row = end_of(op);
      }
      first += busy_until.size();
    }
  }

  void write(const history::key_linearization& partition) {
    std::map<std::size_t, std::size_t> indexes; // history index -> partition index
    out_ += "{\"History\":[";
    for (std::size_t i = 0; i < partition.operations.size(); ++i) {
      indexes[partition.operations[i]] = i;
      out_ += i == 0 ? "\n" : ",\n";
      write_operation(partition.operations[i]);
    }
    out_ += "\n],\"PartialLinearizations\":[";
    std::string largest;
    for (std::size_t i = 0; i < partition.order.size(); ++i) {
      const auto index = indexes[partition.order[i].operation];
      out_ += fmt::format(R"({}{{"Index":{},"StateDescription":{}}})", i == 0 ? "[" : ",", index,
                          quote_json(escape_html(quote_label(partition.order[i].value))));
      largest += fmt::format(R"({}"{}":0)", i == 0 ? "" : ",", index);
    }
    out_ += partition.order.empty() ? "]" : "]]"; // the visualizer rejects an empty linearization
    out_ += fmt::format(",\"Largest\":{{{}}}}}", largest);
  }

  void write_operation(std::size_t position) {
    const auto& op = history_[position];
    out_ += fmt::format(
        R"({{"ClientId":{},"Start":{},"End":{},"OriginalStart":"{}","OriginalEnd":"{}","Description":{},"Metadata":{}}})",
        rows_[position], time_of(op.call_time), time_of(end_of(op)), op.call_time,
        op.completion == history::completion::unknown ? "never" : std::to_string(op.return_time),
        quote_json(describe(op)), quote_json(escape_html(fmt::format("{} {}", op.client, op.id))));
  }

  void write_annotations() {
    bool first = true;
    for (const auto& [key, text] : annotations_) {
      out_ += first ? "\n" : ",\n";
      first = false;
      out_ += fmt::format(
          R"({{"ClientId":0,"Tag":{},"Start":{},"End":{},"OriginalStart":"{}","OriginalEnd":"{}","Description":{},"Details":{},"Annotation":true,"TextColor":"","BackgroundColor":""}})",
          quote_json(key.second), time_of(key.first), time_of(key.first), key.first, key.first,
          quote_json(printable(text, max_label_bytes)), quote_json(escape_html(text)));
    }
  }

  std::string& out_;
  history::check_limits limits_;
  history_collector clients_;
  history::operations history_;
  /// Annotation text by time and tag.
  std::map<std::pair<std::int64_t, std::string>, std::string> annotations_;
  std::vector<std::int64_t> times_; ///< sorted and unique
  std::vector<std::size_t> rows_;   ///< by history index
  std::int64_t latest_ = 0;
};

} // namespace

std::unique_ptr<exporter> to_porcupine(std::string& out, const history::check_limits& limits) {
  return std::make_unique<porcupine_exporter>(out, limits);
}

} // namespace troupe::trace
