#pragma once
// Makes random shapes and values, and changes a shape as a programmer might.

#include "protocol/random_source.hpp"
#include "test/protocol/typed_model.hpp"

namespace troupe::test::typed_model {

enum class edit { add, remove, rename, reorder, retype, change_default };

struct mutation {
  std::string name;
  edit what;
  kind owner; ///< a record, an enumeration or a variant
  /// Whether the change is declared, or needs no declaration. Without one, a changed default is an absent
  /// value. Otherwise it is an initializer.
  bool is_safe;
};

inline std::vector<mutation> all_mutations() {
  std::vector<mutation> all;
  for (const auto& [owner, noun] :
       {std::pair(kind::record, "a field"), std::pair(kind::variant, "an alternative"),
        std::pair(kind::enumeration, "an enumerator")}) {
    const auto add = [&](const std::string& verb, edit what, bool is_safe, const char* remark = "") {
      all.push_back({verb + ' ' + noun + remark, what, owner, is_safe});
    };
    add("add", edit::add, true, ", declared");
    add("add", edit::add, false);
    add("remove", edit::remove, false);
    add("rename", edit::rename, true, ", declared");
    add("rename", edit::rename, false);
    add("reorder", edit::reorder, true);
    add("retype", edit::retype, owner == kind::enumeration); // that gets another underlying type
    if (owner == kind::record) {
      add("remove", edit::remove, true, ", declared");
      add("change the initializer of", edit::change_default, true);
      add("change the absent value of", edit::change_default, false);
    }
  }
  return all;
}

class mutator {
 public:
  explicit mutator(std::uint64_t seed) : rng(seed, 0) {}

  shape random_shape(kind what, int depth) {
    shape made;
    made.what = what;
    const auto add_unnamed = [&](shape of) {
      made.members.push_back({.id = std::ssize(made.members), .of = std::move(of)});
    };
    if (is_integer(made) || what == kind::enumeration)
      made.bytes = std::size_t{1} << rng.below(4);
    if (typed::has_names(what))
      for (auto count = 1 + rng.below(3); count > 0; --count)
        made.members.push_back(random_member(made, depth));
    else if (what == kind::optional)
      add_unnamed({});
    else if (what == kind::map)
      add_unnamed(random_shape(rng.pick<kind>({kind::enumeration, kind::unsigned_integer}), 0));
    else if (what == kind::tuple || what == kind::expected)
      add_unnamed(any_shape(depth - 1));
    if (!typed::has_names(what) && (what == kind::list || !made.members.empty()))
      add_unnamed(any_shape(depth - 1));
    return made;
  }

  /// It has all fields, but only the enumerators and the alternatives of this version.
  value random_value(const shape& of, std::uint32_t version) {
    value made;
    if (is_integer(of)) {
      const auto bits = rng.bernoulli(0.5) ? rng.below(4) : rng.below(UINT64_MAX);
      made = value_of(make_object(of, {static_cast<std::int64_t>(bits)}).data());
    } else if (of.what == kind::string) {
      made.text = rng.hex_string(rng.below(3));
    } else if (is_inline(of)) {
      for (const auto& field : of.members)
        made.parts[field.id] = random_value(field.of, version);
    } else if (typed::is_container(of.what)) {
      for (auto count = rng.below(4); count > 0; --count) {
        const auto key =
            of.what == kind::map ? random_value(of.members[0].of, version).number : std::ssize(made.parts);
        made.parts[key] = random_value(of.members.back().of, version);
      }
    } else if (of.what != kind::nothing) {
      const auto* chosen = &rng.pick(of.members);
      while (chosen->since > version)
        chosen = &rng.pick(of.members);
      if (of.what == kind::enumeration)
        made.number = chosen->id;
      else
        made.parts[chosen->id] = random_value(chosen->of, version);
    }
    return made;
  }

  /// Returns the stored names on the path to the member that it has changed, or nothing if it found none.
  /// @param version  of the program after the change
  std::vector<std::string> mutate(shape& root, const mutation& wanted, std::uint32_t version) {
    std::vector<place> places;
    find_places(root, wanted, {}, places);
    if (places.empty())
      return {};
    auto [owner, index, path] = rng.pick(places);
    path.push_back(wanted.what == edit::add ? add(*owner, index, wanted.is_safe ? version : 1)
                                            : change(*owner, index, wanted, version));
    return path;
  }

  random_source rng;

 private:
  struct place {
    shape* owner;
    std::size_t index;
    std::vector<std::string> path;
  };

  /// No name is a part of another, and their order is random.
  std::string new_name() { return rng.hex_string(1) + '_' + std::to_string(++names_) + '_'; }

  shape any_shape(int depth) {
    const std::vector flat{kind::signed_integer, kind::unsigned_integer, kind::string, kind::enumeration};
    const std::vector nested{kind::record, kind::record, kind::variant,  kind::variant, kind::optional,
                             kind::list,   kind::map,    kind::expected, kind::tuple};
    return random_shape(rng.pick(depth > 0 && rng.bernoulli(0.65) ? nested : flat), depth);
  }

  member random_member(const shape& owner, int depth) {
    member made{.name = new_name()};
    made.id = names_;
    made.stored_name = made.name;
    if (owner.what == kind::enumeration) {
      for (const auto& other : owner.members)
        made.bits = std::max(made.bits, other.bits + 1);
    } else if (!owner.members.empty() && rng.bernoulli(0.2)) {
      made.of = rng.pick(owner.members).of; // one struct in two places
    } else {
      made.of = owner.what == kind::variant ? random_shape(kind::record, depth - 1) : any_shape(depth - 1);
    }
    made.initial = random_value(made.of, 1);
    return made;
  }

  static bool suits(const shape& owner, const member& each, const mutation& wanted) {
    if (wanted.what == edit::remove && wanted.is_safe)
      return each.until == typed::never;
    if (wanted.what == edit::remove) // the oldest enumerator or alternative is the default
      return owner.what == kind::record || each.id != std::ranges::min(owner.members, {}, &member::id).id;
    if (wanted.what == edit::change_default)
      return wanted.is_safe || each.since > 1;
    return wanted.what != edit::reorder || owner.members.size() > 1;
  }

  static void find_places(shape& owner, const mutation& wanted, const std::vector<std::string>& path,
                          std::vector<place>& places) {
    for (std::size_t i = 0; i < owner.members.size(); ++i) {
      if (owner.what == wanted.owner && suits(owner, owner.members[i], wanted))
        places.push_back({&owner, i, path});
      auto inner = path;
      if (typed::has_names(owner.what))
        inner.push_back(owner.members[i].stored_name);
      find_places(owner.members[i].of, wanted, inner, places);
    }
  }

  std::string add(shape& owner, std::size_t index, std::uint32_t since) {
    auto made = random_member(owner, 2);
    made.since = since;
    made.absent = random_value(made.of, since);
    return owner.members.insert(owner.members.begin() + static_cast<std::ptrdiff_t>(index), made)->name;
  }

  std::string change(shape& owner, std::size_t index, const mutation& wanted, std::uint32_t version) {
    auto& changed = owner.members[index];
    auto first_name = changed.stored_name;
    if (wanted.what == edit::remove && wanted.is_safe) {
      if (changed.since == 1)
        changed.absent = random_value(changed.of, 1);
      changed.until = version;
    } else if (wanted.what == edit::remove) {
      owner.members.erase(owner.members.begin() + static_cast<std::ptrdiff_t>(index));
    } else if (wanted.what == edit::rename) {
      changed.name = new_name();
      changed.stored_name = wanted.is_safe ? first_name : changed.name;
    } else if (wanted.what == edit::reorder) {
      auto& next = owner.members[(index + 1) % owner.members.size()];
      std::swap(changed.bits, next.bits);
      std::swap(changed, next);
    } else if (wanted.what == edit::change_default) {
      (wanted.is_safe ? changed.initial : changed.absent) = random_value(changed.of, changed.since);
    } else if (owner.what == kind::enumeration) {
      owner.bytes = owner.bytes == 8 ? 1 : owner.bytes * 2;
    } else if (owner.what == kind::variant) {
      changed.of = random_shape(rng.pick<kind>({kind::record, kind::enumeration}), 1);
    } else {
      retype(changed.of);
    }
    return first_name;
  }

  /// Prefers the changes after which the old bytes could still be decoded.
  void retype(shape& of) {
    if (of.what == kind::list && rng.bernoulli(0.5))
      retype(of.members[0].of);
    else if (is_integer(of) && rng.bernoulli(0.5))
      of.what = of.what == kind::signed_integer ? kind::unsigned_integer : kind::signed_integer;
    else if (is_integer(of))
      of.bytes = of.bytes == 8 ? 2 : of.bytes * 2;
    else
      of = any_shape(1);
  }

  std::int64_t names_ = 0;
};

} // namespace troupe::test::typed_model
