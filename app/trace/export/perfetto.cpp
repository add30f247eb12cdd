// Exports the Chrome Trace Event Format for Perfetto. Each handled message is a slice, with a flow arrow from
// the slice that sent it.

#include "actors/json/writer.hpp"
#include "actors/trace/recorder.hpp"
#include "app/trace/export/exporter.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/trace/requests.hpp"
#include "testkit/trace/actor_records.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>
#include <unordered_map>

namespace troupe::trace {

namespace {

// Perfetto reserves pid 0 for the idle process, so replica 0000 gets pid 1000. Global events sort first.
constexpr std::uint64_t global_pid = 1;
constexpr std::uint64_t first_pid = 1000;
constexpr std::uint64_t first_other_pid = 100'000;

/// tid = pid * threads_per_process + index in `threads`. Further actors follow, and then the further wires.
constexpr std::uint64_t threads_per_process = 1000;
constexpr std::uint64_t first_extra_wire = 100;
constexpr std::string_view threads[] = {"role",      "network", "router",      "raft",
                                        "log_store", "wire",    "peer_network"};
constexpr std::size_t role_thread = 0;
constexpr std::size_t network_thread = 1;
constexpr std::size_t wire_thread = 5;

/// Viewers compute a slice's end in floating point, so rounding could make adjacent slices overlap. Slices
/// therefore occupy at least 2 ns and end 1 ns early.
constexpr std::int64_t gap_ns = 1;
constexpr std::int64_t min_slice_ns = 2;

/// Formats nanoseconds as microseconds with three decimals.
std::string micros(std::int64_t ns) {
  const auto sign = ns < 0 ? "-" : "";
  const auto magnitude = ns < 0 ? -static_cast<std::uint64_t>(ns) : static_cast<std::uint64_t>(ns);
  return fmt::format("{}{}.{:03}", sign, magnitude / 1000, magnitude % 1000);
}

/// For these wrappers, the inner message type is more informative than their own.
bool is_wrapper(const trace_record& record) {
  return record.type == "received" || record.type == "outbound" || record.type == "client_request" ||
         record.type == "send_reply";
}

std::string title_of_message(const trace_record& record) {
  const auto inner_type = is_wrapper(record) ? peek_member(record.content, "type") : std::string_view();
  return inner_type.empty() ? record.type.str() : fmt::format("{} {}", record.type, inner_type);
}

std::string title_of_network(const trace_record& record) {
  const auto label = record.mid.empty() ? record.type.str() : fmt::format("{} {}", record.type, record.mid);
  if (record.outcome == "dead" || record.outcome == "full")
    return fmt::format("{} from {}: {}", label, record.from, record.outcome);
  if (is_client_id(record.to))
    return fmt::format("{} from {}{}", label, record.from,
                       record.outcome == "sent" ? "" : ": " + record.outcome.str());
  return record.outcome == "sent" ? fmt::format("{} to {}", label, record.to)
                                  : fmt::format("{} to {}: {}", label, record.to, record.outcome);
}

/// The process that an event is shown under. A message belongs to the handling replica. A network event
/// belongs to the sender, except that client replies and undeliverable messages belong to the receiver. Empty
/// for global events.
const std::string& process_of(const trace_record& record) {
  if (record.kind != event_kind::network)
    return record.replica;
  return is_client_id(record.to) || record.outcome == "dead" || record.outcome == "full" ? record.to
                                                                                         : record.from;
}

/// A user's actors of one name share a thread, because a run may have thousands of them.
std::string thread_name(const trace_record& record) {
  return record.kind == event_kind::actor ? fmt::format("{}#", without_number(record.to)) : record.to.str();
}

/// A short one-line title without the message content, such as `append_request from 0002`.
std::string title_of(const trace_record& record) {
  std::string title;
  switch (record.kind) {
  case event_kind::message:
    title = title_of_message(record);
    break;
  case event_kind::network:
    title = title_of_network(record);
    break;
  case event_kind::actor:
    title = fmt::format("{}: {}{}{}", record.to, record.outcome, record.type.empty() ? "" : " ", record.type);
    break;
  case event_kind::note:
    title = record.text.empty() ? record.event.str() : fmt::format("{}: {}", record.event, record.text);
    break;
  }
  std::replace_if(
      title.begin(), title.end(), [](unsigned char ch) { return ch < ' ' || ch == 0x7F; }, ' ');
  return title;
}

/// Invalid UTF-8 becomes question marks.
std::string quote_json(std::string_view text) {
  std::string quoted;
  json::json_writer(quoted).string(to_utf8(text));
  return quoted;
}

class perfetto_exporter : public exporter {
 public:
  perfetto_exporter(std::string& out, std::int64_t origin) : out_(out), origin_(origin) {
    out_ += "{\"displayTimeUnit\":\"ns\",\"traceEvents\":[";
  }

  void add(const trace_record& record) override {
    if (record.event == "name") {
      names_[record.replica] = record.text.str();
      return;
    }
    latest_ = std::max({latest_, record.begin, record.end});
    if (record.kind == event_kind::note)
      return write_instant(record);
    const auto pid = pid_of(process_of(record));
    const auto from = record.from == "timer" ? slices_.end() : slices_.find(record.cause);
    const bool has_arrow = record.cause != 0 && from != slices_.end();
    const auto* cause = has_arrow ? &from->second : nullptr;
    const bool is_network = record.kind == event_kind::network;
    const auto begin = is_network ? departure_of(record, cause) : record.begin;
    const auto tid = is_network ? free_wire(pid, begin) : thread_of(pid, thread_name(record));
    const auto span = layout_slice({pid, tid, begin, record.end}, cause);
    write_slice(record, span);
    if (has_arrow)
      write_arrow(record.id, from->second, span);
    if (record.id != 0)
      slices_[record.id] = span;
    if (record.kind == event_kind::message)
      write_mailbox_depth(record, span);
    if (!record.raft.empty())
      on_raft_change(parse(record.raft), span);
  }

  void finish() override {
    for (auto& [pid, state] : roles_)
      end_role(pid, state, latest_ + gap_ns);
    name_processes();
    out_ += "\n]}\n";
  }

 private:
  struct slice {
    std::uint64_t pid = 0;
    std::uint64_t tid = 0;
    std::int64_t begin = 0;
    std::int64_t end = 0;
  };
  struct role_state {
    std::string role;
    std::uint64_t term = 0;
    std::int64_t since = 0;
  };

  // ---- processes and threads

  std::uint64_t pid_of(const std::string& name) {
    if (name.empty())
      return global_pid;
    const auto [entry, is_new] = pids_.try_emplace(name, 0);
    if (is_new) {
      std::uint64_t number = 0;
      const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number, 16);
      const bool is_number = name.size() == 4 && error == std::errc() && end == name.data() + name.size();
      entry->second = is_number ? first_pid + number : first_other_pid + pids_.size();
    }
    return entry->second;
  }

  std::uint64_t thread_of(std::uint64_t pid, std::string_view name) {
    const auto it = std::find(std::begin(threads), std::end(threads), name);
    auto number = static_cast<std::uint64_t>(it - std::begin(threads));
    if (it == std::end(threads)) // an actor that is not in the table
      number +=
          extra_threads_
              .try_emplace(std::string(name), extra_threads_.size() % (first_extra_wire - std::size(threads)))
              .first->second;
    return named_thread(pid, number, name);
  }

  /// The slices of a thread must not overlap, so messages that are in flight together need a thread each. If
  /// all are busy, the slice is shifted.
  std::uint64_t free_wire(std::uint64_t pid, std::int64_t time_ns) {
    auto number = std::uint64_t{wire_thread};
    for (auto next = first_extra_wire; next < threads_per_process; number = next++)
      if (const auto busy = busy_until_.find(pid * threads_per_process + number);
          busy == busy_until_.end() || busy->second <= time_ns)
        break;
    return named_thread(pid, number, threads[wire_thread]);
  }

  std::uint64_t named_thread(std::uint64_t pid, std::uint64_t number, std::string_view name) {
    const auto tid = pid * threads_per_process + number;
    if (named_.insert(tid).second) {
      write_metadata("thread_name", pid, tid, fmt::format("\"name\":{}", quote_json(name)));
      write_metadata("thread_sort_index", pid, tid, fmt::format("\"sort_index\":{}", number));
    }
    return tid;
  }

  /// This comes last, because a dump of the buffer in memory has the members' names at its end.
  void name_processes() {
    name_process(global_pid, "global");
    for (const auto& [id, pid] : pids_) {
      const auto name = names_.find(id);
      name_process(pid, name != names_.end() ? fmt::format("{} ({})", name->second, id)
                                             : (is_client_id(id) ? "client " : "replica ") + id);
    }
  }

  void name_process(std::uint64_t pid, const std::string& name) {
    write_metadata("process_name", pid, pid * threads_per_process,
                   fmt::format("\"name\":{}", quote_json(name)));
    write_metadata("process_sort_index", pid, pid * threads_per_process,
                   fmt::format("\"sort_index\":{}", pid));
  }

  void write_metadata(const char* name, std::uint64_t pid, std::uint64_t tid, const std::string& args) {
    write(fmt::format(R"("ph":"M","name":"{}","pid":{},"tid":{},"args":{{{}}})", name, pid, tid, args));
  }

  // ---- layout

  /// The course's simulator records a message when it passes through. If the trace has the handler that sent
  /// it, the flight includes the way to the simulator.
  std::int64_t departure_of(const trace_record& message, const slice* cause) {
    const bool is_sender = cause && cause->tid == pid_of(message.from) * threads_per_process + network_thread;
    return is_sender ? std::min(cause->end, message.begin) : message.begin;
  }

  /// Gives the slice a minimum duration and shifts it after its cause and the thread's previous slice.
  /// Handlers take zero virtual time, and timestamps of real processes can be skewed.
  slice layout_slice(slice span, const slice* cause) {
    auto& busy_until = busy_until_.try_emplace(span.tid, origin_).first->second;
    span.begin = std::max({span.begin, busy_until, cause ? cause->begin + 1 : INT64_MIN});
    busy_until = span.end = std::max(span.end, span.begin + min_slice_ns);
    latest_ = std::max(latest_, busy_until);
    return span;
  }

  // ---- events

  void write(const std::string& members) {
    out_ += first_ ? "\n{" : ",\n{";
    out_ += members;
    out_ += '}';
    first_ = false;
  }

  /// Perfetto drops an event with a negative time, and rounds a large one.
  std::string format_position(const slice& span) const {
    return fmt::format(R"("pid":{},"tid":{},"ts":{})", span.pid, span.tid,
                       micros(std::max(span.begin, origin_) - origin_));
  }

  void write_slice(const trace_record& record, const slice& span) {
    auto args = fmt::format(R"("id":{})", record.id);
    if (span.begin != record.begin)
      args += fmt::format(R"(,"begin_ns":{})", record.begin);
    if (record.kind == event_kind::actor)
      args += fmt::format(R"(,"text":{})", quote_json(describe_handling(record)));
    if (record.kind != event_kind::network)
      args += fmt::format(R"(,"waited_us":{},"from":{})", micros(record.begin - record.sent),
                          quote_json(record.from));
    if (record.content.size() > 2 && is_utf8(record.content)) // omit an empty object
      args += fmt::format(R"(,"content":{})", record.content);
    if (!record.raft.empty() && is_utf8(record.raft))
      args += fmt::format(R"(,"raft":{})", record.raft);
    if (!record.decisions.empty())
      args += fmt::format(R"(,"decisions":{})",
                          quote_json(fmt::format("{}", fmt::join(describe_decisions(record), " "))));
    write(fmt::format(R"("ph":"X",{},"dur":{},"cat":"{}","name":{},"args":{{{}}})", format_position(span),
                      micros(span.end - span.begin - gap_ns),
                      record.kind == event_kind::network ? "network" : "actor", quote_json(title_of(record)),
                      args));
  }

  void write_arrow(std::uint64_t id, const slice& from, const slice& to) {
    constexpr auto pattern = R"("ph":"{}",{},"id":{},"cat":"cause","name":"cause"{})";
    write(fmt::format(pattern, 's', format_position(from), id, ""));
    write(fmt::format(pattern, 'f', format_position(to), id, R"(,"bp":"e")"));
  }

  void write_counter(const slice& span, const std::string& name, std::uint64_t value) {
    write(fmt::format(R"("ph":"C",{},"name":{},"args":{{"value":{}}})", format_position(span),
                      quote_json(name), value));
  }

  void write_mailbox_depth(const trace_record& record, const slice& span) {
    const auto [it, is_new] = depths_.try_emplace(span.tid, record.depth);
    if (!is_new && it->second == record.depth)
      return;
    it->second = record.depth;
    write_counter(span, "mailbox depth of " + record.to.str(), record.depth);
  }

  void on_raft_change(const value& change, const slice& span) {
    if (change.has("commit"))
      write_counter(span, "commit index", change["commit"].number());
    if (!change.has("role") && !change.has("term"))
      return;
    auto& state = roles_[span.pid];
    end_role(span.pid, state, span.begin);
    if (change.has("role"))
      state.role = change["role"].text;
    if (change.has("term"))
      state.term = change["term"].number();
    state.since = span.begin;
  }

  void end_role(std::uint64_t pid, role_state& state, std::int64_t time_ns) {
    if (state.role.empty() || time_ns < state.since + min_slice_ns)
      return;
    const slice role{pid, thread_of(pid, threads[role_thread]), state.since, time_ns};
    write(fmt::format(R"("ph":"X",{},"dur":{},"cat":"role","name":{},"args":{{"term":{}}})",
                      format_position(role), micros(time_ns - state.since - gap_ns),
                      quote_json(fmt::format("{}, term {}", state.role, state.term)), state.term));
  }

  /// Writes faults, crashes, violations and output as instant events.
  void write_instant(const trace_record& record) {
    if (record.event == "end")
      return;
    const auto pid = pid_of(record.replica);
    const bool is_output = record.event == "output";
    const slice span{pid, thread_of(pid, is_output ? "output" : threads[role_thread]), record.begin,
                     record.begin};
    write(fmt::format(R"("ph":"i",{},"s":"{}","cat":"{}","name":{})", format_position(span),
                      is_output                ? 't'
                      : record.replica.empty() ? 'g'
                                               : 'p',
                      is_output ? "output" : "fault", quote_json(title_of(record))));
    if (!record.ends_role())
      return;
    auto& state = roles_[pid];
    end_role(pid, state, std::max(record.begin, state.since + min_slice_ns));
    state = {};
  }

  std::string& out_;
  std::int64_t origin_;
  bool first_ = true;
  std::int64_t latest_ = INT64_MIN / 2;
  std::map<std::string, std::uint64_t> pids_;
  std::map<std::string, std::string> names_;           ///< of members, by id
  std::map<std::string, std::uint64_t> extra_threads_; ///< actors that are not in `threads`
  std::set<std::uint64_t> named_;
  std::unordered_map<std::uint64_t, std::int64_t> busy_until_; ///< by thread
  std::unordered_map<std::uint64_t, slice> slices_;            ///< by record id
  std::unordered_map<std::uint64_t, std::uint64_t> depths_;    ///< by thread
  std::map<std::uint64_t, role_state> roles_;                  ///< by process
};

} // namespace

std::unique_ptr<exporter> to_perfetto(std::string& out, std::int64_t origin) {
  return std::make_unique<perfetto_exporter>(out, origin);
}

} // namespace troupe::trace
