// Binary search in sorted columns.

type Numbers = ArrayLike<number>;

/** The first index in [begin, end) whose value is at least `target`, or `end`. */
export function lowerBound(values: Numbers, target: number, begin = 0, end = values.length): number {
  while (begin < end) {
    const middle = (begin + end) >>> 1;
    if (values[middle] < target) begin = middle + 1;
    else end = middle;
  }
  return begin;
}

/** The first index in [begin, end) whose value is greater than `target`, or `end`. */
export function upperBound(values: Numbers, target: number, begin = 0, end = values.length): number {
  while (begin < end) {
    const middle = (begin + end) >>> 1;
    if (values[middle] <= target) begin = middle + 1;
    else end = middle;
  }
  return begin;
}

/** Counts the sorted times in each of `bins` equal subintervals of [from, to). */
export function histogram(times: Numbers, from: number, to: number, bins: number): Uint32Array {
  const counts = new Uint32Array(bins);
  let before = lowerBound(times, from);
  for (let i = 0; i < bins; ++i) {
    const after = lowerBound(times, from + ((to - from) * (i + 1)) / bins, before);
    counts[i] = after - before;
    before = after;
  }
  return counts;
}
