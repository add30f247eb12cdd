// One pass of RapidJSON's SAX reader validates a line and picks out its fields. `content` and `raft` stay
// JSON.

#include "testkit/trace/line_parser.hpp"

#include "actors/trace/recorder.hpp"
#include "protocol/utf8.hpp"
#include "testkit/trace/blank_line.hpp"
#include "testkit/trace/json_stream.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <deque>
#include <fmt/format.h>
#include <xxhash.h>

#include <utility>

namespace troupe::trace {

namespace {

/// Bounds timestamps so that their differences cannot overflow.
constexpr std::int64_t max_time_ns = 100LL * 366 * 86'400 * 1'000'000'000;
/// A later date counts as unknown, for the same reason.
constexpr std::uint64_t max_date_ms = 200ULL * 366 * 86'400 * 1'000;

// The members that the reader knows, each in the order in which the recorder writes them.
constexpr std::array<std::string_view, 13> header_names{"event",   "format",   "program", "mode", "scenario",
                                                        "replica", "replicas", "members", "seed", "began",
                                                        "clock",   "date",     "command"};
constexpr std::array<std::string_view, 24> record_names{
    "event",     "id",   "cause", "lamport", "replica", "at",   "arrival", "from",
    "to",        "sent", "begin", "depth",   "outcome", "type", "content", "raft",
    "decisions", "end",  "MID",   "key",     "text",    "line", "kind",    "from_replica"};
constexpr std::array<std::string_view, 10> decision_names{"act",  "peer",     "because", "other",     "count",
                                                          "term", "own_term", "index",   "own_index", "time"};

/// The value of a member.
struct field {
  enum class shape { absent, string, natural, negative, container, other };
  shape kind = shape::absent;
  std::string_view text;    ///< of a string; the JSON of a container
  std::uint64_t number = 0; ///< a negative one in two's complement
};

/// The known members of one JSON object. The functions that read them throw read_error for a wrong type.
template <const auto& Names>
class fields {
 public:
  /// One of the `Names`, which the compiler looks up.
  struct name {
    consteval name(const char* known) {
      while (Names.at(index) != known)
        ++index;
    }
    std::size_t index = 0;
  };

  void clear() {
    for (auto& item : all_)
      item.kind = field::shape::absent;
    next_ = 0;
  }
  /// Returns null if the member is unknown, or repeated.
  field* find_unset(std::string_view member) {
    for (std::size_t tries = 0; tries < Names.size(); ++tries) {
      const auto index = std::exchange(next_, next_ + 1 == Names.size() ? 0 : next_ + 1);
      if (Names[index].size() == member.size() && Names[index][0] == member[0] && Names[index] == member)
        return all_[index].kind == field::shape::absent ? &all_[index] : nullptr;
    }
    return nullptr;
  }

  const field& operator[](name member) const { return all_[member.index]; }
  bool has(name member) const { return all_[member.index].kind != field::shape::absent; }
  std::string_view text(name member) const {
    return has(member) ? require(member, field::shape::string, "must be a string").text : "";
  }
  std::uint64_t number(name member) const {
    return has(member) ? require(member, field::shape::natural, "must be a non-negative integer").number : 0;
  }
  std::int64_t time(name member) const {
    const auto& item = all_[member.index];
    const auto ns = static_cast<std::int64_t>(item.number);
    require(member, ns < 0 ? field::shape::negative : field::shape::natural,
            "must be an integer in nanoseconds");
    if (ns < -max_time_ns || ns > max_time_ns)
      fail(member, "is out of range");
    return ns;
  }

 private:
  [[noreturn]] static void fail(name member, std::string_view problem) {
    throw read_error(fmt::format("{} {}", Names[member.index], problem));
  }
  const field& require(name member, field::shape kind, std::string_view problem) const {
    if (all_[member.index].kind != kind)
      fail(member, problem);
    return all_[member.index];
  }

  std::array<field, Names.size()> all_{};
  std::size_t next_ = 0; ///< the name that probably comes next
};

/// A SAX handler that keeps the fields of a line, and those of the objects in its list `decisions`.
template <const auto& Names>
class line_scanner : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, line_scanner<Names>> {
 public:
  /// The results are valid until the next call. Throws read_error.
  const fields<Names>& scan(std::string_view line) {
    line_ = line;
    copy_.assign(line).append(3, '\0'); // RapidJSON's check of UTF-8 reads a whole character before it stops
    stream_ = json_stream(copy_.data());
    top_.clear();
    decisions_.clear();
    depth_ = 0;
    target_ = container_ = nullptr;
    is_in_decisions_ = has_wrong_decision_ = false;
    using enum rapidjson::ParseFlag;
    const auto result = is_utf8(line) // that is much faster than RapidJSON's check, which finds the place
                            ? json::parse_events<kParseInsituFlag>(reader_, stream_, line.size(), *this)
                            : json::parse_events<kParseInsituFlag | kParseValidateEncodingFlag>(
                                  reader_, stream_, line.size(), *this);
    if (depth_ > max_nesting_depth)
      throw read_error("is nested too deeply");
    if (result.IsError())
      throw read_error(
          fmt::format("is not JSON: {} (at byte {})", json::describe_error(result, line), result.Offset()));
    if (line[line.find_first_not_of(" \t\r\n")] != '{')
      throw read_error("is not an object");
    return top_;
  }
  const std::vector<fields<decision_names>>& decisions() const {
    if (has_wrong_decision_)
      throw read_error("decisions must be a list of objects");
    return decisions_;
  }

  bool Default() { return on_value({field::shape::other, {}, 0}); }
  bool Int64(std::int64_t number) {
    return on_value({number < 0 ? field::shape::negative : field::shape::natural,
                     {},
                     static_cast<std::uint64_t>(number)});
  }
  bool Uint64(std::uint64_t number) { return on_value({field::shape::natural, {}, number}); }
  bool String(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    return on_value({field::shape::string, {text, size}, 0});
  }
  bool Key(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    const std::string_view member(text, size);
    if (depth_ == 1) {
      target_ = top_.find_unset(member);
      is_in_decisions_ = target_ && member == "decisions";
    } else if (is_in_decisions_ && depth_ == 3 && !has_wrong_decision_) {
      target_ = decisions_.back().find_unset(member);
    }
    return true;
  }
  bool StartObject() { return open(true); }
  bool StartArray() { return open(false); }
  bool EndObject(rapidjson::SizeType /*count*/) { return close(); }
  bool EndArray(rapidjson::SizeType /*count*/) { return close(); }

 private:
  bool on_value(const field& found) {
    if (is_in_decisions_ && depth_ < 3)
      has_wrong_decision_ = true;
    if (target_)
      *std::exchange(target_, nullptr) = found;
    return true;
  }
  bool open(bool is_object) {
    if (is_in_decisions_ && depth_ < 3 && is_object != (depth_ == 2))
      has_wrong_decision_ = true;
    else if (is_in_decisions_ && depth_ == 2)
      decisions_.emplace_back();
    if (depth_ == 1)
      container_ = target_;
    if (target_)
      *std::exchange(target_, nullptr) = {field::shape::container, line_.substr(stream_.Tell() - 1), 0};
    return ++depth_ <= max_nesting_depth;
  }
  bool close() {
    if (--depth_ == 1 && container_)
      container_->text.remove_suffix(line_.size() - stream_.Tell());
    return true;
  }

  json::sax_reader reader_;
  std::string_view line_;
  std::string copy_; ///< the parser overwrites it with the strings that it has unescaped
  json_stream stream_{nullptr};
  fields<Names> top_;
  std::vector<fields<decision_names>> decisions_;
  std::size_t depth_ = 0;
  field* target_ = nullptr;    ///< takes the next value
  field* container_ = nullptr; ///< the open one in `top_`
  bool is_in_decisions_ = false;
  bool has_wrong_decision_ = false;
};

/// Prints a member of a valid line without spaces, and with the recorder's escapes.
std::string print_compactly(std::string_view line, const char* member) {
  json::json_document document;
  if (json::parse_document(document, line).IsError())
    throw read_error("is not JSON");
  json::string_buffer buffer;
  json::sax_writer<json::string_buffer> writer(buffer);
  document[member].Accept(writer);
  return {buffer.GetString(), buffer.GetSize()};
}

/// Makes records that share one storage.
class record_parser {
 public:
  explicit record_parser(std::size_t bytes) : recent_(std::bit_ceil(bytes / 64 + 1)) {}

  trace_record parse(std::string_view line) {
    const auto& found = scanner_.scan(line);
    trace_record record;
    record.event = intern(found.text("event"));
    if (record.event.empty())
      throw read_error("event is missing");
    if (record.event == "header")
      throw read_error("begins another trace: name each file by itself, instead of joining them");
    record.id = found.number("id");
    record.line = static_cast<std::uint32_t>(found.number("line"));
    record.cause = found.number("cause");
    record.lamport = found.number("lamport");
    record.replica = intern(found.text("replica"));
    record.from = intern(found.text("from"));
    record.to = intern(found.text("to"));
    record.type = intern(found.text("type"));
    record.outcome = intern(found.text("outcome"));
    record.mid = intern(found.text("MID"));
    record.key = intern(found.text("key"));
    record.text = intern(found.text("text"));
    record.depth = static_cast<std::uint32_t>(std::min<std::uint64_t>(found.number("depth"), UINT32_MAX));
    record.content = intern_json(found["content"], line, "content");
    if (record.event == "message") {
      record.kind = event_kind::message;
      record.sent = found.time("sent");
      record.begin = found.time("begin");
      record.end = found.time("end");
      record.raft = intern_json(found["raft"], line, "raft");
      record.decisions = keep_decisions();
    } else if (record.event == "actor") {
      record.kind = event_kind::actor;
      record.begin = record.end = found.time("at");
      record.sent = found.has("sent") ? std::min(found.time("sent"), record.begin) : record.begin;
      record.outcome = intern(found.text("kind"));
      record.from_replica = intern(found.text("from_replica"));
    } else {
      record.kind = record.event == "network" ? event_kind::network : event_kind::note;
      record.sent = record.begin = record.end = found.time("at");
      if (found.has("arrival"))
        record.end = std::max(record.begin, found.time("arrival"));
    }
    record.storage = storage_;
    return record;
  }

 private:
  struct shared_storage {
    std::deque<std::string> texts;
    std::deque<std::vector<raft::decision>> decisions;
  };

  /// Names recur, and so do contents, since every replica handles the same entries. A text that another has
  /// displaced from `recent_` is merely stored twice.
  symbol intern(std::string_view text) {
    if (text.empty())
      return {};
    auto& known = recent_[XXH3_64bits(text.data(), text.size()) & (recent_.size() - 1)];
    if (!known || *known != text)
      known = &storage_->texts.emplace_back(text);
    return symbol(known);
  }

  /// The tools search the JSON as text, so they need the recorder's spelling even if a script has rewritten
  /// the file.
  symbol intern_json(const field& found, std::string_view line, const char* member) {
    if (found.kind == field::shape::absent)
      return {};
    const auto has = [&](char ch) { return found.text.find(ch) != std::string_view::npos; };
    if (found.kind != field::shape::container || has(' ') || has('\\') || has('\t') || has('\r') || has('\n'))
      return intern(print_compactly(line, member));
    return intern(found.text);
  }

  /// Skips the decisions that only a later version knows.
  std::span<const raft::decision> keep_decisions() {
    const auto replica_of = [](std::string_view id) { return parse_replica_id(id).value_or(no_replica); };
    std::vector<raft::decision> known;
    for (const auto& item : scanner_.decisions()) {
      const auto what = parse_act(item.text("act"));
      const auto kind = parse_reason(item.text("because"));
      if (!what || !kind)
        continue;
      known.push_back({.what = *what,
                       .peer = replica_of(item.text("peer")),
                       .why = {.kind = *kind,
                               .other = replica_of(item.text("other")),
                               .count = static_cast<std::uint32_t>(item.number("count")),
                               .term = {item.number("term")},
                               .own_term = {item.number("own_term")},
                               .index = {item.number("index")},
                               .own_index = {item.number("own_index")},
                               .time = duration(item.has("time") ? item.time("time") : 0)}});
    }
    if (known.empty())
      return {};
    return storage_->decisions.emplace_back(std::move(known));
  }

  line_scanner<record_names> scanner_;
  std::shared_ptr<shared_storage> storage_ = std::make_shared<shared_storage>();
  std::vector<const std::string*> recent_; ///< by hash
};

} // namespace

void parse_header(std::string_view line, recording& file) {
  line_scanner<header_names> scanner;
  fields<header_names> found;
  try {
    found = scanner.scan(line);
    if (found.text("event") != "header" || !found.has("format"))
      throw read_error("no header");
  } catch (const read_error&) {
    throw read_error("not a trace file: missing header");
  }
  if (const auto version = found.number("format"); version != format_version)
    throw read_error(fmt::format("unsupported trace format {} (expected {})", version, format_version));
  file.mode = found.text("mode");
  file.program = found.text("program");
  file.scenario = found.text("scenario");
  file.replica = found.text("replica");
  file.command = found.text("command");
  file.clock = found.text("clock");
  if (const auto date = found.number("date"); date <= max_date_ms)
    file.date_ms = static_cast<std::int64_t>(date);
  file.seed = found.number("seed");
  file.replicas = found.number("replicas");
  if (found["members"].kind == field::shape::container)
    for (const auto members = parse(found["members"].text); const auto& id : members.items)
      if (id.is_string)
        file.members.push_back(id.text);
  file.start_time = found.has("began") ? found.time("began") : 0;
}

parsed_lines parse_lines(std::string_view lines) {
  constexpr std::size_t short_line_bytes = 256;
  parsed_lines parsed;
  parsed.records.reserve(lines.size() / short_line_bytes);
  try {
    for (record_parser parser(lines.size()); !lines.empty();) {
      const auto line = lines.substr(0, lines.find('\n'));
      if (is_blank(line))
        ++parsed.blank_lines;
      else
        parsed.records.push_back(parser.parse(line));
      lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    }
  } catch (const read_error& error) {
    parsed.error = lines.find('\n') == lines.npos ? "is truncated" : error.what();
  }
  return parsed;
}

trace_record read_line(std::string_view line) { return record_parser(0).parse(line); }

} // namespace troupe::trace
