#include "server/store/geo/geohash.hpp"

#include "server/store/text/portable_numbers.hpp"

#include <algorithm>
#include <string_view>

namespace troupe::store::geo {

namespace {

/// Divides the coordinates from -limit to limit into 2^precision intervals.
struct grid_axis {
  double limit;
  int precision;

  double intervals() const { return static_cast<double>(std::uint32_t{1} << precision); }
  std::uint32_t index_of(double coordinate) const {
    return static_cast<std::uint32_t>((coordinate + limit) / (2 * limit) * intervals());
  }
  double start_of(std::uint32_t index) const { return index / intervals() * (2 * limit) - limit; }
};

/// The row gives the even bits, and the column the odd ones.
std::uint64_t interleave(std::uint64_t column, std::uint64_t row) {
  std::uint64_t bits = 0;
  for (int bit = 0; bit <= cell::max_precision; ++bit)
    bits |= ((column >> bit & 1) << 1 | (row >> bit & 1)) << 2 * bit;
  return bits;
}

/// A search decodes every member that it visits. Each step closes the gaps between neighbouring groups of
/// bits.
std::uint32_t even_bits(std::uint64_t bits) {
  bits &= 0x5555'5555'5555'5555;
  bits = (bits | bits >> 1) & 0x3333'3333'3333'3333;
  bits = (bits | bits >> 2) & 0x0F0F'0F0F'0F0F'0F0F;
  bits = (bits | bits >> 4) & 0x00FF'00FF'00FF'00FF;
  bits = (bits | bits >> 8) & 0x0000'FFFF'0000'FFFF;
  return static_cast<std::uint32_t>(bits | bits >> 16);
}

double padded_score(std::uint64_t bits, int precision) {
  return static_cast<double>(bits << 2 * (cell::max_precision - precision));
}

} // namespace

bool is_valid(position point) {
  return std::abs(point.longitude) <= max_longitude && std::abs(point.latitude) <= max_latitude;
}

cell cell::containing(position point, int precision) {
  return {grid_axis{max_longitude, precision}.index_of(point.longitude),
          grid_axis{max_latitude, precision}.index_of(point.latitude), precision};
}

position cell::south_west() const {
  return {grid_axis{max_longitude, precision}.start_of(column),
          grid_axis{max_latitude, precision}.start_of(row)};
}

position cell::north_east() const { return cell{column + 1, row + 1, precision}.south_west(); }

cell cell::moved(int east, int north) const {
  const auto step = [this](std::uint32_t index, int offset) {
    const auto last_index = (std::uint32_t{1} << precision) - 1;
    return offset == 0 ? index : (index + static_cast<std::uint32_t>(offset)) & last_index;
  };
  return {step(column, east), step(row, north), precision};
}

double cell::min_score() const { return padded_score(interleave(column, row), precision); }

double cell::end_score() const { return padded_score(interleave(column, row) + 1, precision); }

position from_score(double score) {
  const auto bits = to_uint64(score);
  const cell area{even_bits(bits >> 1), even_bits(bits)};
  const auto low = area.south_west();
  const auto high = area.north_east();
  return {std::clamp((low.longitude + high.longitude) / 2, -max_longitude, max_longitude),
          std::clamp((low.latitude + high.latitude) / 2, -max_latitude, max_latitude)};
}

std::string to_standard_geohash(position point) {
  constexpr std::string_view base32 = "0123456789bcdefghjkmnpqrstuvwxyz";
  constexpr int bits_per_digit = 5;
  constexpr double pole_latitude = 90;
  const auto bits = interleave(grid_axis{max_longitude, cell::max_precision}.index_of(point.longitude),
                               grid_axis{pole_latitude, cell::max_precision}.index_of(point.latitude));
  std::string text;
  for (auto shift = 2 * cell::max_precision - bits_per_digit; shift >= 0; shift -= bits_per_digit)
    text += base32[(bits >> shift) % base32.size()];
  return text + '0'; // Redis drops the last two bits
}

} // namespace troupe::store::geo
