# Prints the CSV of speed-medians.awk as a Markdown table. `references` names the systems to which ratios are given.

function add(text) {
  table[row, ++column] = text
  if (length(text) > width[column]) width[column] = length(text)
}

# Adds a figure's ratio to the same figure of each reference.
function add_ratios(figures,    r, base) {
  for (r = 1; r <= reference_count; r++) {
    base = figures[$1, $2, reference[r], "default"]
    add(row == 1 ? "/ " reference[r] : base > 0 ? sprintf("%.2f", figures[$1, $2, $3, $4] / base) : "")
  }
}

function add_row(    is_header) {
  is_header = row == 1
  column = 0
  add($2)
  if (key_count > 1) add($1)
  add($4 == "default" || is_header ? $3 : $3 ", " $4)
  text_columns = column
  add(is_header ? "requests/s" : $5)
  add_ratios(rate)
  add(is_header ? "spread" : sprintf("%.0f%%", 100 * ($7 - $6) / $5))
  add(is_header ? "p50 ms" : $8)
  add(is_header ? "p99 ms" : $9)
  add(is_header ? "CPU us" : sprintf("%.1f", $10))
  add_ratios(cpu)
}

function print_row(    c) {
  for (c = 1; c <= column; c++) printf "| %" (c <= text_columns ? "-" : "") width[c] "s ", table[row, c]
  print "|"
}

function print_rule(    c, dashes) {
  for (c = 1; c <= column; c++) {
    dashes = sprintf("%" width[c] "s", "")
    gsub(/ /, "-", dashes)
    printf "|-%s%s", dashes, (c <= text_columns ? "-" : ":")
  }
  print "|"
}

BEGIN {
  FS = ","
  reference_count = split(references, reference, " ")
}

{ lines[NR] = $0 }

NR > 1 {
  if (!seen[$1]++) key_count++
  rate[$1, $2, $3, $4] = $5
  cpu[$1, $2, $3, $4] = $10
}

END {
  for (row = 1; row <= NR; row++) {
    $0 = lines[row]
    add_row()
  }
  for (row = 1; row <= NR; row++) {
    print_row()
    if (row == 1) print_rule()
  }
}
