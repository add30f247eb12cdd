#include "server/app/import/comparison.hpp"

#include "app/command_line.hpp"
#include "protocol/quote.hpp"
#include "protocol/stable_hasher.hpp"
#include "server/resp/text.hpp"
#include "server/store/commands/hyperloglogs.hpp"

#include <fmt/format.h>

#include <bit>

namespace troupe::app::migration {

namespace {

constexpr std::chrono::seconds max_clock_skew(5);
/// `scan_snapshot` computes expiry times from TTLs.
constexpr std::int64_t expiry_tolerance_ms = 1'000;
constexpr std::size_t max_differences_shown = 100;

template <class... Parts>
std::uint64_t hash_of(const Parts&... parts) {
  stable_hasher hasher;
  (hasher.add(parts), ...);
  return hasher.value();
}

std::uint64_t as_bits(std::int64_t number) { return static_cast<std::uint64_t>(number); }

/// Fills in the parts of a digest that depend on the type. Unordered elements are summed.
struct value_digester {
  key_digest& digest;
  std::int64_t horizon_ms;

  void operator()(const store::byte_string& bytes) const {
    const auto canonical = store::canonical_hyperloglog(bytes);
    digest.value = hash_of(canonical ? std::string_view(*canonical) : bytes.view());
  }
  void operator()(const store::list& elements) const {
    stable_hasher hasher;
    for (const auto element : elements)
      hasher.add(element);
    digest.value = hasher.value();
  }
  void operator()(const store::set& members) const {
    members.for_each([this](std::string_view member) { digest.value += hash_of(member); });
  }
  void operator()(const store::sorted_set& members) const {
    members.for_each([this](const store::scored_member& element) {
      // Some encodings turn -0 into 0.
      digest.value += hash_of(element.member, std::bit_cast<std::uint64_t>(element.score + 0.0));
    });
  }
  void operator()(const store::hash& fields) const {
    std::int64_t last_expiry_ms = 0;
    fields.for_each([&](const store::hash::entry& entry) {
      const auto expiry_ms = entry.expires_at == max_wall_time ? never_ms : entry.expires_at.ms;
      digest.first_field_expiry_ms = std::min(digest.first_field_expiry_ms, expiry_ms);
      last_expiry_ms = std::max(last_expiry_ms, expiry_ms);
      if (expiry_ms > horizon_ms)
        digest.value += hash_of(entry.field, entry.value);
      if (expiry_ms > horizon_ms && expiry_ms != never_ms)
        digest.field_expiries += hash_of(entry.field, as_bits(expiry_ms));
    });
    digest.vanishes_at_ms = std::min(digest.vanishes_at_ms, last_expiry_ms);
  }
  void operator()(const store::stream& stream) const {
    stable_hasher hasher;
    for (std::size_t rank = 0; rank < stream.entries().size(); ++rank) {
      auto entry = stream.entries().at(rank);
      hasher.add(hash_of(entry.id.ms, entry.id.sequence));
      while (!entry.fields.empty())
        hasher.add(entry.fields.next());
    }
    digest.value = hash_of(hasher.value(), stream.last_id.ms, stream.last_id.sequence);
    digest.stream_counters =
        hash_of(stream.entries_added, stream.max_deleted_id.ms, stream.max_deleted_id.sequence);
    for (const auto& group : stream.groups()) {
      digest.value += hash_of(group.key.view(), hash_group(group.value));
      digest.stream_counters += hash_of(group.key.view(), as_bits(group.value.entries_read.value_or(-1)));
    }
  }

 private:
  static std::uint64_t hash_group(const store::consumer_group& group) {
    auto sum = hash_of(group.last_id.ms, group.last_id.sequence);
    for (const auto& consumer : group.consumers())
      sum += hash_of(consumer.key.view());
    for (const auto& pending : group.pending())
      sum += hash_of(pending.key.ms, pending.key.sequence, pending.value.consumer.view(),
                     as_bits(pending.value.count));
    return sum;
  }
};

class comparer {
 public:
  comparer(const snapshot& first, const snapshot& second, extra_data extra)
      : first_(first), second_(second), extra_(extra),
        compares_counters_(first.has_stream_counters() && second.has_stream_counters()) {}

  comparison run() {
    first_.read(
        "Comparing",
        [this](const key_record& record) {
          unmatched_.keys.insert_or_assign({record.database, record.key}, digest_of(record));
        },
        [this](const library_record& library) { unmatched_.libraries.insert(library.code); });
    second_.read(
        "Comparing", [this](const key_record& record) { match(record); },
        [this](const library_record& library) { match(library); });
    report_unmatched();
    print_summary();
    matched_.keys.merge(unmatched_.keys);
    matched_.libraries.merge(unmatched_.libraries);
    return {std::move(matched_), differences_ == 0};
  }

 private:
  key_digest digest_of(const key_record& record) const {
    key_digest digest{store::type_name(record.value)};
    digest.expires_at_ms = digest.vanishes_at_ms = record.expires_at_ms.value_or(never_ms);
    record.value.visit(value_digester{digest, horizon_ms_});
    return digest;
  }

  void match(const key_record& record) {
    const auto digest = digest_of(record);
    auto node = unmatched_.keys.extract({record.database, record.key});
    if (node.empty()) {
      if (extra_ == extra_data::differs && digest.vanishes_at_ms > horizon_ms_)
        report(describe_key(record.database, record.key), "is only in " + second_.name);
      return;
    }
    if (const auto problem = difference(node.mapped(), digest); !problem.empty())
      report(describe_key(record.database, record.key), problem);
    matched_.keys.insert(std::move(node));
  }
  void match(const library_record& library) {
    if (auto node = unmatched_.libraries.extract(library.code))
      matched_.libraries.insert(std::move(node));
    else if (extra_ == extra_data::differs)
      report_library(library.code, second_);
  }
  void report_unmatched() {
    for (const auto& [name, digest] : unmatched_.keys)
      if (digest.vanishes_at_ms > horizon_ms_)
        report(describe_key(name.first, name.second), "is only in " + first_.name);
    for (const auto& code : unmatched_.libraries)
      report_library(code, first_);
  }

  /// Empty if there is none.
  std::string difference(const key_digest& first, const key_digest& second) const {
    if (first.type != second.type)
      return fmt::format("is a {} in {}, and a {} in {}", first.type, first_.name, second.type, second_.name);
    if (first.value != second.value)
      return "has a different value";
    const auto [earlier, later] = std::minmax(first.expires_at_ms, second.expires_at_ms);
    if (as_bits(later) - as_bits(earlier) > as_bits(expiry_tolerance_ms))
      return "has a different TTL";
    if (first.field_expiries != second.field_expiries)
      return "has different field TTLs";
    if (compares_counters_ && first.stream_counters != second.stream_counters)
      return "has a different entries-added, entries-read or max-deleted-entry-id";
    return {};
  }

  /// The first line of a library has its name.
  void report_library(std::string_view code, const snapshot& owner) {
    report("function library " + quote_bytes(code.substr(0, code.find('\n'))),
           "has this code only in " + owner.name);
  }
  void report(const std::string& subject, const std::string& problem) {
    if (++differences_ <= max_differences_shown)
      fmt::print("{}: {}\n", subject, problem);
  }
  void print_summary() const {
    if (differences_ > max_differences_shown)
      fmt::print("and {} more\n", differences_ - max_differences_shown);
    if (differences_ > 0)
      fmt::print("Verification failed: {}.\n", pluralize(differences_, "difference"));
    else
      fmt::print("Verified: {} compared, no difference.\n", pluralize(matched_.keys.size(), "key"));
  }

  const snapshot& first_;
  const snapshot& second_;
  extra_data extra_;
  bool compares_counters_;
  std::int64_t horizon_ms_ = expiry_horizon_ms();
  dataset_digest unmatched_; ///< of the first snapshot
  dataset_digest matched_;
  std::uint64_t differences_ = 0;
};

} // namespace

std::int64_t expiry_horizon_ms() {
  const auto horizon = std::chrono::system_clock::now() + max_clock_skew;
  return std::chrono::duration_cast<std::chrono::milliseconds>(horizon.time_since_epoch()).count();
}

comparison compare_snapshots(const snapshot& first, const snapshot& second, extra_data extra) {
  return comparer(first, second, extra).run();
}

} // namespace troupe::app::migration
