// Reads a stream in parts: its entries, its metadata, and then its consumer groups.

#include "actors/network/redis/text.hpp"
#include "app/server/contents.hpp"
#include "store/types/stream_id.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <initializer_list>

namespace troupe::app {

namespace {

using net::answer;
using words = contents::words;
using answers = contents::answers;

/// Whether the named fields are equal. Ignores fields that the source does not report.
bool have_same(const answer& a, const answer& b, std::initializer_list<std::string_view> names) {
  return std::all_of(names.begin(), names.end(), [&](auto name) {
    const auto known = map_value(a, name);
    return known == answer{} || known == map_value(b, name);
  });
}

/// Applies fields_match to two arrays, element by element.
bool all_have_same(const answer& a, const answer& b, std::initializer_list<std::string_view> names) {
  return std::equal(a.elements.begin(), a.elements.end(), b.elements.begin(), b.elements.end(),
                    [&](const auto& x, const auto& y) { return have_same(x, y, names); });
}

std::string behind(const std::string& id) {
  return to_text(kv::parse_id(id, 0).value_or(kv::greatest_id).next().value_or(kv::greatest_id));
}

class entries : public in_order {
 public:
  explicit entries(std::string key) : key_(std::move(key)) { go_on({}, range("-")); }

  bool take(answer piece) override {
    const auto found = piece.elements.size();
    const bool is_last = found < pace_.count();
    answers fields;
    for (const auto& entry : piece.elements)
      fields.insert(fields.end(), entry.elements.at(1).elements.begin(), entry.elements.at(1).elements.end());
    pace_.adapt_to(fields);
    auto next = range(found == 0 ? "-" : behind(piece.elements.back().elements[0].text));
    go_on(std::move(piece), std::move(next));
    return !is_last;
  }
  std::vector<words> writes() const override {
    std::vector<words> all;
    for (const auto& entry : piece().elements) {
      all.push_back({"XADD", key_, entry.elements[0].text});
      for (const auto& word : entry.elements[1].elements)
        all.back().push_back(word.text);
    }
    return all;
  }
  std::vector<words> checks() const override {
    auto ranges = in_order::checks(); // XRANGE key start + COUNT count
    const auto count = std::stoul(ranges.back().back());
    const auto starts = batch_starts(piece().elements);
    for (std::size_t n = 1; n < starts.size(); ++n) {
      ranges.back().back() = std::to_string(starts[n] - starts[n - 1]);
      ranges.push_back(range(behind(piece().elements[starts[n] - 1].elements[0].text)));
      ranges.back().back() = std::to_string(count - starts[n]);
    }
    return ranges;
  }

 private:
  words range(const std::string& first) const {
    return {"XRANGE", key_, first, "+", "COUNT", std::to_string(pace_.count())};
  }

  std::string key_;
  pace pace_;
};

/// A part that is read with a single command.
class told_at_once : public in_order {
 public:
  explicit told_at_once(words question) { go_on({}, std::move(question)); }

  bool take(answer piece) final {
    go_on(std::move(piece), {});
    return false;
  }
};

/// The stream's last id and counters, which outlive deleted entries.
class memory : public told_at_once {
 public:
  explicit memory(const std::string& key) : told_at_once({"XINFO", "STREAM", key}), key_(key) {}

  std::vector<words> writes() const override {
    const auto last_id = map_value(piece(), "last-generated-id").text;
    std::vector<words> all;
    if (map_value(piece(), "length").text == "0") // create the empty stream
      all.push_back({"XADD", key_, "MAXLEN", "0", last_id == "0-0" ? "0-1" : last_id, "", ""});
    all.push_back({"XSETID", key_, last_id});
    if (const auto added = map_value(piece(), "entries-added"); added != answer{}) {
      const auto deleted = map_value(piece(), "max-deleted-entry-id").text;
      all.back().insert(all.back().end(), {"ENTRIESADDED", added.text, "MAXDELETEDID", deleted});
    }
    return all;
  }
  bool is_same(const answers& heard) const override {
    return have_same(piece(), heard[0],
                     {"length", "last-generated-id", "entries-added", "max-deleted-entry-id", "groups"});
  }

 private:
  std::string key_;
};

class consumers : public told_at_once {
 public:
  consumers(const std::string& key, const std::string& group)
      : told_at_once({"XINFO", "CONSUMERS", key, group}), key_(key), group_(group) {}

  std::vector<words> writes() const override {
    std::vector<words> all;
    for (const auto& consumer : piece().elements)
      all.push_back({"XGROUP", "CREATECONSUMER", key_, group_, map_value(consumer, "name").text});
    return all;
  }
  bool is_same(const answers& heard) const override { return all_have_same(piece(), heard[0], {"name"}); }

 private:
  std::string key_;
  std::string group_;
};

/// A group's pending entries list. XCLAIM cannot recreate a pending entry whose message was deleted, so the
/// comparison reports it.
class pending : public in_order {
 public:
  pending(std::string key, std::string group) : key_(std::move(key)), group_(std::move(group)) {
    go_on({}, range("-"));
  }

  bool take(answer piece) override {
    const bool is_last = piece.elements.size() < at_once;
    auto next = range(piece.elements.empty() ? "-" : behind(piece.elements.back().elements.at(0).text));
    go_on(std::move(piece), std::move(next));
    return !is_last;
  }
  std::vector<words> writes() const override {
    std::vector<words> all;
    for (const auto& p : piece().elements)
      all.push_back({"XCLAIM", key_, group_, p.elements.at(1).text, "0", p.elements[0].text, "IDLE",
                     p.elements.at(2).text, "RETRYCOUNT", p.elements.at(3).text, "FORCE", "JUSTID"});
    return all;
  }
  std::vector<words> checks() const override {
    std::vector<words> all;
    for (const auto& p : piece().elements) {
      const auto& id = p.elements[0].text;
      all.push_back({"XPENDING", key_, group_, id, id, "1"});
      all.push_back({"XRANGE", key_, id, id});
    }
    return all;
  }
  bool is_same(const answers& heard) const override {
    for (std::size_t n = 0; n < piece().elements.size(); ++n) {
      const auto& ours = piece().elements[n].elements;
      const auto& theirs = heard[2 * n].elements;
      if (theirs.empty() || theirs[0].elements.at(1) != ours[1] || theirs[0].elements.at(3) != ours[3])
        return false;
    }
    return true;
  }
  std::string difference(const answers& replies) const override {
    for (std::size_t n = 0; n < piece().elements.size(); ++n)
      if (replies[2 * n].elements.empty() && replies[2 * n + 1].elements.empty())
        return fmt::format(
            "was copied without the pending entries of deleted messages, such as {} in group {}",
            piece().elements[n].elements[0].text, redis::quote(group_));
    return contents::difference(replies);
  }

 private:
  static constexpr std::size_t at_once = 1000;

  words range(const std::string& first) const {
    return {"XPENDING", key_, group_, first, "+", std::to_string(at_once)};
  }

  std::string key_;
  std::string group_;
};

class groups : public told_at_once {
 public:
  explicit groups(const std::string& key) : told_at_once({"XINFO", "GROUPS", key}), key_(key) {}

  std::vector<words> writes() const override {
    std::vector<words> all;
    for (const auto& g : piece().elements) {
      all.push_back(
          {"XGROUP", "CREATE", key_, map_value(g, "name").text, map_value(g, "last-delivered-id").text});
      if (const auto read = map_value(g, "entries-read"); read != answer{})
        all.back().insert(all.back().end(), {"ENTRIESREAD", read.text});
    }
    return all;
  }
  bool is_same(const answers& heard) const override {
    return all_have_same(piece(), heard[0], {"name", "consumers", "last-delivered-id", "entries-read"});
  }
  /// Appends readers for each group's consumers and pending entries.
  void add_parts(std::deque<std::shared_ptr<contents>>& to) const {
    for (const auto& g : piece().elements) {
      to.push_back(std::make_shared<consumers>(key_, map_value(g, "name").text));
      to.push_back(std::make_shared<pending>(key_, map_value(g, "name").text));
    }
  }

 private:
  std::string key_;
};

class stream_contents : public contents {
 public:
  explicit stream_contents(const std::string& key) : groups_(std::make_shared<groups>(key)) {
    parts_ = {std::make_shared<entries>(key), std::make_shared<memory>(key), groups_};
  }

  words question() const override { return parts_.front()->question(); }
  bool take(answer piece) override {
    taken_ = parts_.front();
    if (!taken_->take(std::move(piece)))
      parts_.pop_front();
    if (taken_ == groups_)
      groups_->add_parts(parts_);
    return !parts_.empty();
  }
  std::vector<words> writes() const override { return taken_->writes(); }
  std::vector<words> checks() const override { return taken_->checks(); }
  bool is_same(const answers& heard) const override { return taken_->is_same(heard); }
  std::string difference(const answers& replies) const override { return taken_->difference(replies); }

 private:
  std::shared_ptr<groups> groups_;
  std::deque<std::shared_ptr<contents>> parts_; ///< not yet fully read
  std::shared_ptr<contents> taken_;
};

} // namespace

std::unique_ptr<contents> contents_of_stream(const std::string& key) {
  return std::make_unique<stream_contents>(key);
}

} // namespace troupe::app
