# Throughput by number of keys, from `scripts/bench speed keys`. Called by scripts/plot.
set datafile separator ","
distinct(column) = system(sprintf("awk -F, 'NR > 1 && $2 != \"fill\" && !seen[$%d]++ { printf \"%%s \", $%d }' '%s'", \
                                  column, column, data))
of(work, name) = sprintf("< awk -F, '$2 == \"%s\" && $3 == \"%s\" && $4 == \"default\"' '%s'", work, name, data)
colour(name) = name eq "valkey" ? "#c0392b" : name eq "troupe-1" ? "#1f5fa8" : "#777777"
works = distinct(2)
systems = distinct(3)
panel_rows = (words(works) + 1) / 2

set terminal svg size 980, 360 * panel_rows font "sans-serif,13" background "white"
set output out
set grid xtics ytics linecolor "#dddddd"
set multiplot layout panel_rows,2
set logscale x
set format xy "%.0s%c"
set yrange [0:*]
set xlabel "keys"
set ylabel "requests per second"
set key bottom left

do for [work in works] {
  set title work
  plot for [name in systems] of(work, name) using 1:5:6:7 with yerrorlines linecolor rgb colour(name) pointtype 7 \
       pointsize 0.6 title name
}
unset multiplot
