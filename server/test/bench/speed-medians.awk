# Turns the samples of speed.sh into CSV, with the median of each figure, grouped by work.
# Input: keys,work,system,read mode,requests,requests per second,p50,p99,CPU ticks

# Inserts a value into the ascending list values[cell, figure, 1..count[cell]].
function insert(cell, figure, value,    i) {
  for (i = count[cell]; i > 1 && values[cell, figure, i - 1] > value; i--)
    values[cell, figure, i] = values[cell, figure, i - 1]
  values[cell, figure, i] = value
}

function median(cell, figure) {
  return (values[cell, figure, int((count[cell] + 1) / 2)] + values[cell, figure, int(count[cell] / 2) + 1]) / 2
}

BEGIN { FS = "," }

{
  cell = $1 FS $2 FS $3 FS $4
  if (!($2 in cell_count)) works[++work_count] = $2
  if (++count[cell] == 1) cells[$2, ++cell_count[$2]] = cell
  insert(cell, "rate", $6 + 0)
  insert(cell, "p50", $7 + 0)
  insert(cell, "p99", $8 + 0)
  insert(cell, "cpu", $9 / ticks_per_second * 1e6 / $5)
}

END {
  print "keys,work,system,reads,rate,min_rate,max_rate,p50_ms,p99_ms,cpu_us"
  for (w = 1; w <= work_count; w++) {
    for (c = 1; c <= cell_count[works[w]]; c++) {
      cell = cells[works[w], c]
      printf "%s,%.0f,%.0f,%.0f,%.3f,%.3f,%.2f\n", cell, median(cell, "rate"), values[cell, "rate", 1],
        values[cell, "rate", count[cell]], median(cell, "p50"), median(cell, "p99"), median(cell, "cpu")
    }
  }
}
