#include "testkit/cluster/api/typed_commands.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/codec.hpp"
#include "protocol/typed/schema.hpp"
#include "testkit/cluster/api/usage_checks.hpp"
#include "testkit/cluster/chaos/random_values.hpp"

#include <limits>
#include <set>

namespace troupe::testkit {

namespace {

using typed::kind;

/// Writes the data of a random value, led by a schema.
class value_generator {
 public:
  explicit value_generator(random_source& rng) : rng_(&rng) {}

  void write(const typed::type& of, typed::byte_writer& out) {
    if (of.what == kind::floating)
      of.bytes == sizeof(float) ? write_floating<float>(out) : write_floating<double>(out);
    else if (typed::has_width(of.what))
      write_integer(of, out);
    else if (of.what == kind::string)
      out.text(text());
    else if (of.what == kind::byte)
      out.byte(is_rare() ? chaos::one_of<char>(*rng_, {'\0', '\xff'})
                         : static_cast<char>('a' + rng_->below(3)));
    else if (of.what == kind::boolean)
      out.number(rng_->below(2));
    else if (of.parts.empty() && of.what == kind::enumeration)
      out.raw({"\0\0", 2});
    else if (of.parts.empty() || (of.what == kind::array && of.number == 0))
      out.byte(0);
    else
      write_parts(of, out);
  }

 private:
  static constexpr std::size_t max_depth = 4;

  bool is_rare() { return rng_->bernoulli(0.08); }

  std::string text() {
    if (is_rare())
      return chaos::one_of<std::string>(*rng_,
                                        {"", "aa", std::string("\0\n\"\xff", 4), std::string(300, 'z')});
    return {static_cast<char>('a' + rng_->below(3))};
  }

  void write_integer(const typed::type& of, typed::byte_writer& out) {
    const bool is_signed = of.what == kind::signed_integer;
    const auto max = UINT64_MAX >> (64 - 8 * of.bytes + (is_signed ? 1 : 0));
    // In two's complement, ~max is the lowest signed value.
    auto bits = rng_->bernoulli(0.75)
                    ? rng_->below(4)
                    : std::min(max, chaos::one_of<std::uint64_t>(*rng_, {10, 100, 1'000, 60'000}));
    if (is_signed && rng_->bernoulli(0.2))
      bits = 0 - bits;
    if (is_rare())
      bits = chaos::one_of<std::uint64_t>(*rng_, {max, max - 1, max / 2 + 1, is_signed ? ~max : 0});
    if (of.bytes == 1)
      out.byte(static_cast<char>(bits));
    else
      out.number(is_signed ? typed::to_zigzag(static_cast<std::int64_t>(bits)) : bits);
  }

  template <class T>
  void write_floating(typed::byte_writer& out) {
    using limits = std::numeric_limits<T>;
    const T value =
        is_rare() ? chaos::one_of<T>(*rng_, {limits::max(), limits::lowest(), limits::denorm_min(), -T{0},
                                             limits::infinity(), -limits::infinity(), limits::quiet_NaN()})
                  : chaos::one_of<T>(*rng_, {0, 1, -1, T{1} / 10, 100});
    out.raw({reinterpret_cast<const char*>(&value), sizeof value});
  }

  void write_parts(const typed::type& of, typed::byte_writer& out) {
    if (of.what == kind::enumeration) {
      out.number(rng_->below(of.parts.size()));
    } else if (typed::is_container(of.what)) {
      write_items(of, out);
    } else if (typed::is_choice(of.what)) {
      const auto index = rng_->below(of.parts.size());
      const typed::nesting level(choices_);
      out.number(index);
      if (const auto& held = *of.parts[index].of; held.what != kind::nothing)
        write(held, out);
    } else {
      for (auto count = of.what == kind::array ? of.number : 1; count > 0; --count)
        for (const auto& field : of.parts)
          write(*field.of, out);
    }
  }

  void write_items(const typed::type& of, typed::byte_writer& out) {
    const bool is_unique = of.what == kind::set || of.what == kind::map;
    std::set<std::string> keys;
    std::string items;
    std::size_t count = 0;
    const typed::nesting level(containers_);
    for (auto tries = containers_ > max_depth ? 0 : rng_->below(is_rare() ? 9 : 3); tries > 0; --tries) {
      auto key = encoded(*of.parts[0].of);
      if (is_unique && !keys.insert(key).second)
        continue;
      items += typed::is_map(of.what) ? key + encoded(*of.parts[1].of) : key;
      ++count;
    }
    out.number(count);
    out.raw(items);
  }

  std::string encoded(const typed::type& of) {
    typed::byte_writer out;
    write(of, out);
    return std::move(out).finish();
  }

  random_source* rng_;
  std::size_t containers_ = 0, choices_ = 0; ///< around the current value
};

} // namespace

command random_command(const typed::program& program, random_source& rng) {
  constexpr int max_tries = 1'000;
  check_usage(!program.handlers().empty(), "the state has no commands");
  const auto& chosen = rng.pick(program.handlers());
  std::string problem;
  for (int tries = 0; tries < max_tries; ++tries) {
    // Each earlier form of the command is as likely as the latest, because only those pass during an upgrade.
    const auto version = rng.pick(chosen.commands().arrangement().versions());
    const auto& head = chosen.commands().head(version);
    try {
      typed::byte_writer out;
      out.raw(head);
      value_generator(rng).write(typed::schema(typed::split_document(head).schema).root(), out);
      auto made = chosen.wrap(std::move(out).finish(), version);
      chosen.check(made);
      return made;
    } catch (const typed::unreadable& error) {
      problem = error.what();
    }
  }
  throw_usage_error("option make_command",
                    "it is needed, because no random " + quote(chosen.name()) + " is valid: " + problem);
}

} // namespace troupe::testkit
