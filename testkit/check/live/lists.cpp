#include "testkit/check/live/lists.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>

namespace troupe::live {

namespace {

std::string at(moment m) { return fmt::format("{:.3f} s", std::chrono::duration<double>(m).count()); }

std::string told(const append& a) {
  return fmt::format("{} to {}: {}: append {} to {}{}", at(a.asked), at(a.answered), a.server, a.element,
                     a.list, a.outcome == outcome::done ? ", acknowledged" : ", not acknowledged");
}

std::string told(const read& r) {
  constexpr std::size_t most = 5;
  const auto from = r.elements.size() - std::min(most, r.elements.size());
  std::string end;
  for (auto n = from; n < r.elements.size(); ++n)
    (end += ' ') += r.elements[n];
  return fmt::format("{} to {}: {}: read of {} returned {} elements, ending with{}", at(r.asked),
                     at(r.answered), r.server, r.list, r.elements.size(), end.empty() ? " none" : end);
}

/// Counts each kind of anomaly and keeps its first example.
class notebook {
 public:
  template <class... Lines>
  void note(std::string_view what, const Lines&... lines) {
    auto& f = findings_[std::string(what)];
    if (f.count++ == 0)
      f.story = {told(lines)...};
  }
  std::vector<finding> take() {
    std::vector<finding> all;
    for (auto& [what, f] : findings_) {
      f.what = what;
      all.push_back(std::move(f));
    }
    return all;
  }

 private:
  std::map<std::string, finding> findings_;
};

struct list_history {
  std::vector<const append*> appends;
  std::vector<const read*> reads;
  const read* last = nullptr;
};

void judge_end(const list_history& h, notebook& notes) {
  std::unordered_map<std::string_view, int> times;
  for (const auto& e : h.last->elements)
    ++times[e];
  for (const auto* a : h.appends) {
    const auto n = times[a->element];
    if (n == 0 && a->outcome == outcome::done)
      notes.note("lost write", *a, *h.last);
    if (n > 1)
      notes.note("duplicate write", *a, *h.last);
    if (n > 0 && a->outcome == outcome::refused)
      notes.note("failed write took effect", *a, *h.last);
  }
}

/// The time from which an element must be visible: its acknowledgement or its first read.
struct fact {
  moment since;
  std::string_view element;
  const append* by_append = nullptr;
  const read* by_read = nullptr;
};

void judge_reads(const list_history& h, notebook& notes) {
  std::unordered_map<std::string_view, fact> facts;
  const auto add = [&](const fact& f) {
    const auto [known, is_new] = facts.try_emplace(f.element, f);
    if (!is_new && f.since < known->second.since)
      known->second = f;
  };
  for (const auto* a : h.appends)
    if (a->outcome == outcome::done)
      add({a->answered, a->element, a, nullptr});
  for (const auto* r : h.reads)
    for (const auto& e : r->elements)
      add({r->answered, e, nullptr, r});
  for (const auto* r : h.reads) {
    const std::unordered_set<std::string_view> has(r->elements.begin(), r->elements.end());
    const fact* missing = nullptr;
    for (const auto& [element, f] : facts)
      if (f.since < r->asked && !has.contains(element) && (missing == nullptr || f.since < missing->since))
        missing = &f;
    if (missing == nullptr)
      continue;
    constexpr std::string_view stale = "stale read";
    missing->by_append != nullptr ? notes.note(stale, *missing->by_append, *r)
                                  : notes.note(stale, *missing->by_read, *r);
  }
}

} // namespace

std::vector<finding> judge(const std::vector<append>& appends, const std::vector<read>& reads,
                           const std::vector<read>& last) {
  std::map<std::string_view, list_history> lists;
  for (const auto& a : appends)
    lists[a.list].appends.push_back(&a);
  for (const auto& r : reads)
    lists[r.list].reads.push_back(&r);
  for (const auto& r : last)
    lists[r.list].last = &r;
  notebook notes;
  for (const auto& [name, h] : lists) {
    if (h.last != nullptr)
      judge_end(h, notes);
    judge_reads(h, notes);
  }
  return notes.take();
}

std::vector<finding> judge_count(std::size_t done, std::size_t unknown, long long last) {
  const auto least = static_cast<long long>(done);
  const auto most = least + static_cast<long long>(unknown);
  const auto story =
      fmt::format("{} increments acknowledged, {} indeterminate, final value {}", done, unknown, last);
  if (last < least)
    return {{"lost increment", static_cast<std::size_t>(least - last), {story}}};
  if (last > most)
    return {{"duplicate increment", static_cast<std::size_t>(last - most), {story}}};
  return {};
}

} // namespace troupe::live
