// Reads a stream in parts: its entries, its metadata, and then its consumer groups.

#include "actors/network/redis/text.hpp"
#include "app/server/value_reader.hpp"
#include "store/types/stream_id.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <initializer_list>

namespace troupe::app {

namespace {

using network::resp_reply;
using arg_list = value_reader::arg_list;
using reply_list = value_reader::reply_list;

/// Whether the named fields are equal. Ignores fields that the source does not report.
bool fields_match(const resp_reply& source, const resp_reply& target,
                  std::initializer_list<std::string_view> names) {
  return std::all_of(names.begin(), names.end(), [&](auto name) {
    const auto expected = map_value(source, name);
    return expected == resp_reply{} || expected == map_value(target, name);
  });
}

/// Applies fields_match to two arrays, element by element.
bool all_fields_match(const resp_reply& source, const resp_reply& target,
                      std::initializer_list<std::string_view> names) {
  return std::equal(source.elements.begin(), source.elements.end(), target.elements.begin(),
                    target.elements.end(),
                    [&](const auto& a, const auto& b) { return fields_match(a, b, names); });
}

std::string next_stream_id(const std::string& id) {
  return format_id(
      store::parse_id(id, 0).value_or(store::max_stream_id).next().value_or(store::max_stream_id));
}

class stream_entries_reader : public sequential_reader {
 public:
  explicit stream_entries_reader(std::string key) : key_(std::move(key)) { advance({}, range("-")); }

  bool consume(resp_reply chunk) override {
    const auto found = chunk.elements.size();
    const bool is_last = found < sizer_.count();
    reply_list fields;
    for (const auto& entry : chunk.elements)
      fields.insert(fields.end(), entry.elements.at(1).elements.begin(), entry.elements.at(1).elements.end());
    sizer_.adapt_to(fields);
    auto next = range(found == 0 ? "-" : next_stream_id(chunk.elements.back().elements[0].text));
    advance(std::move(chunk), std::move(next));
    return !is_last;
  }
  std::vector<arg_list> write_commands() const override {
    std::vector<arg_list> commands;
    for (const auto& entry : current_chunk().elements) {
      commands.push_back({"XADD", key_, entry.elements[0].text});
      for (const auto& arg : entry.elements[1].elements)
        commands.back().push_back(arg.text);
    }
    return commands;
  }
  std::vector<arg_list> verify_commands() const override {
    auto ranges = sequential_reader::verify_commands(); // XRANGE key start + COUNT count
    const auto count = std::stoul(ranges.back().back());
    const auto starts = batch_starts(current_chunk().elements);
    for (std::size_t n = 1; n < starts.size(); ++n) {
      ranges.back().back() = std::to_string(starts[n] - starts[n - 1]);
      ranges.push_back(range(next_stream_id(current_chunk().elements[starts[n] - 1].elements[0].text)));
      ranges.back().back() = std::to_string(count - starts[n]);
    }
    return ranges;
  }

 private:
  arg_list range(const std::string& first) const {
    return {"XRANGE", key_, first, "+", "COUNT", std::to_string(sizer_.count())};
  }

  std::string key_;
  batch_sizer sizer_;
};

/// A part that is read with a single command.
class single_reply_reader : public sequential_reader {
 public:
  explicit single_reply_reader(arg_list command) { advance({}, std::move(command)); }

  bool consume(resp_reply chunk) final {
    advance(std::move(chunk), {});
    return false;
  }
};

/// The stream's last id and counters, which outlive deleted entries.
class stream_metadata_reader : public single_reply_reader {
 public:
  explicit stream_metadata_reader(const std::string& key)
      : single_reply_reader({"XINFO", "STREAM", key}), key_(key) {}

  std::vector<arg_list> write_commands() const override {
    const auto last_id = map_value(current_chunk(), "last-generated-id").text;
    std::vector<arg_list> commands;
    if (map_value(current_chunk(), "length").text == "0") // create the empty stream
      commands.push_back({"XADD", key_, "MAXLEN", "0", last_id == "0-0" ? "0-1" : last_id, "", ""});
    commands.push_back({"XSETID", key_, last_id});
    if (const auto added = map_value(current_chunk(), "entries-added"); added != resp_reply{}) {
      const auto deleted = map_value(current_chunk(), "max-deleted-entry-id").text;
      commands.back().insert(commands.back().end(), {"ENTRIESADDED", added.text, "MAXDELETEDID", deleted});
    }
    return commands;
  }
  bool matches(const reply_list& replies) const override {
    return fields_match(current_chunk(), replies[0],
                        {"length", "last-generated-id", "entries-added", "max-deleted-entry-id", "groups"});
  }

 private:
  std::string key_;
};

class consumers_reader : public single_reply_reader {
 public:
  consumers_reader(const std::string& key, const std::string& group)
      : single_reply_reader({"XINFO", "CONSUMERS", key, group}), key_(key), group_(group) {}

  std::vector<arg_list> write_commands() const override {
    std::vector<arg_list> commands;
    for (const auto& consumer : current_chunk().elements)
      commands.push_back({"XGROUP", "CREATECONSUMER", key_, group_, map_value(consumer, "name").text});
    return commands;
  }
  bool matches(const reply_list& replies) const override {
    return all_fields_match(current_chunk(), replies[0], {"name"});
  }

 private:
  std::string key_;
  std::string group_;
};

/// A group's pending entries list. XCLAIM cannot recreate a pending entry whose message was deleted, so the
/// comparison reports it.
class pending_entries_reader : public sequential_reader {
 public:
  pending_entries_reader(std::string key, std::string group)
      : key_(std::move(key)), group_(std::move(group)) {
    advance({}, range("-"));
  }

  bool consume(resp_reply chunk) override {
    const bool is_last = chunk.elements.size() < batch_size;
    auto next =
        range(chunk.elements.empty() ? "-" : next_stream_id(chunk.elements.back().elements.at(0).text));
    advance(std::move(chunk), std::move(next));
    return !is_last;
  }
  std::vector<arg_list> write_commands() const override {
    std::vector<arg_list> commands;
    for (const auto& entry : current_chunk().elements)
      commands.push_back({"XCLAIM", key_, group_, entry.elements.at(1).text, "0", entry.elements[0].text,
                          "IDLE", entry.elements.at(2).text, "RETRYCOUNT", entry.elements.at(3).text, "FORCE",
                          "JUSTID"});
    return commands;
  }
  std::vector<arg_list> verify_commands() const override {
    std::vector<arg_list> commands;
    for (const auto& entry : current_chunk().elements) {
      const auto& id = entry.elements[0].text;
      commands.push_back({"XPENDING", key_, group_, id, id, "1"});
      commands.push_back({"XRANGE", key_, id, id});
    }
    return commands;
  }
  bool matches(const reply_list& replies) const override {
    for (std::size_t n = 0; n < current_chunk().elements.size(); ++n) {
      const auto& source = current_chunk().elements[n].elements;
      const auto& target = replies[2 * n].elements;
      if (target.empty() || target[0].elements.at(1) != source[1] || target[0].elements.at(3) != source[3])
        return false;
    }
    return true;
  }
  std::string difference(const reply_list& replies) const override {
    for (std::size_t n = 0; n < current_chunk().elements.size(); ++n)
      if (replies[2 * n].elements.empty() && replies[2 * n + 1].elements.empty())
        return fmt::format(
            "was copied without the pending entries of deleted messages, such as {} in group {}",
            current_chunk().elements[n].elements[0].text, redis::quote(group_));
    return value_reader::difference(replies);
  }

 private:
  static constexpr std::size_t batch_size = 1000;

  arg_list range(const std::string& first) const {
    return {"XPENDING", key_, group_, first, "+", std::to_string(batch_size)};
  }

  std::string key_;
  std::string group_;
};

class groups_reader : public single_reply_reader {
 public:
  explicit groups_reader(const std::string& key) : single_reply_reader({"XINFO", "GROUPS", key}), key_(key) {}

  std::vector<arg_list> write_commands() const override {
    std::vector<arg_list> commands;
    for (const auto& group : current_chunk().elements) {
      commands.push_back({"XGROUP", "CREATE", key_, map_value(group, "name").text,
                          map_value(group, "last-delivered-id").text});
      if (const auto read = map_value(group, "entries-read"); read != resp_reply{})
        commands.back().insert(commands.back().end(), {"ENTRIESREAD", read.text});
    }
    return commands;
  }
  bool matches(const reply_list& replies) const override {
    return all_fields_match(current_chunk(), replies[0],
                            {"name", "consumers", "last-delivered-id", "entries-read"});
  }
  /// Appends readers for each group's consumers and pending entries.
  void add_parts(std::deque<std::shared_ptr<value_reader>>& to) const {
    for (const auto& group : current_chunk().elements) {
      to.push_back(std::make_shared<consumers_reader>(key_, map_value(group, "name").text));
      to.push_back(std::make_shared<pending_entries_reader>(key_, map_value(group, "name").text));
    }
  }

 private:
  std::string key_;
};

class stream_reader : public value_reader {
 public:
  explicit stream_reader(const std::string& key) : groups_(std::make_shared<groups_reader>(key)) {
    parts_ = {std::make_shared<stream_entries_reader>(key), std::make_shared<stream_metadata_reader>(key),
              groups_};
  }

  arg_list read_command() const override { return parts_.front()->read_command(); }
  bool consume(resp_reply chunk) override {
    current_ = parts_.front();
    if (!current_->consume(std::move(chunk)))
      parts_.pop_front();
    if (current_ == groups_)
      groups_->add_parts(parts_);
    return !parts_.empty();
  }
  std::vector<arg_list> write_commands() const override { return current_->write_commands(); }
  std::vector<arg_list> verify_commands() const override { return current_->verify_commands(); }
  bool matches(const reply_list& replies) const override { return current_->matches(replies); }
  std::string difference(const reply_list& replies) const override { return current_->difference(replies); }

 private:
  std::shared_ptr<groups_reader> groups_;
  std::deque<std::shared_ptr<value_reader>> parts_; ///< not yet fully read
  std::shared_ptr<value_reader> current_;
};

} // namespace

std::unique_ptr<value_reader> make_stream_reader(const std::string& key) {
  return std::make_unique<stream_reader>(key);
}

} // namespace troupe::app
