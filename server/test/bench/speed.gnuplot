# Throughput, latency and CPU time of each row of `scripts/bench speed`. Called by scripts/plot.
set datafile separator ","

# Puts a heading before the rows of each work, and prefixes each row with its position, label and colour.
program = 'NR == 1 { next } \
  $2 != work { work = $2; split(work, part, /[-x]/); y += 1.6; \
    heading = toupper(part[1]) ": " part[2] (part[2] == 1 ? " client" : " clients") (part[3] ? " × " part[3] : ""); \
    print y, "{/:Bold " heading "}", 0 } \
  { colour = $3 ~ /^valkey/ ? "0xc0392b" : $3 !~ /^troupe/ ? "0x777777" : $3 ~ /ms$/ ? "0x6fa3dc" : "0x1f5fa8"; \
    print ++y, $3 ($4 == "default" ? "" : " " $4), colour, $5, $6, $7, $8, $9, $10 }'
rows = sprintf("< awk -F, -v OFS=, '%s' '%s'", program, data)
stats rows using 1 nooutput

set terminal svg size 1100, 110 + 15 * int(STATS_max) font "sans-serif,13" background "white"
set output out
set multiplot layout 1,3 margins screen 0.2, screen 0.975, char 2.5, char 2.5 spacing screen 0.04
set grid xtics ytics linecolor "#dddddd"
set logscale x
set yrange [STATS_max + 1:0.5]
set tics scale 0
unset key

set title "requests per second, with their range" offset 0,-0.7
set format x "%.0s%c"
plot rows using 4:1:5:6:3 with xerrorbars linecolor rgb variable pointtype 7 pointsize 0.6, \
     rows using (NaN):1:ytic(2)

set title "latency in ms, from p50 to p99"
set format x "%g"
plot rows using 7:1:7:8:3 with xerrorbars linecolor rgb variable pointtype 7 pointsize 0.6, \
     rows using (NaN):1:ytic("")

set title "CPU µs per request, over all nodes"
plot rows using 9:1:3 with points linecolor rgb variable pointtype 7 pointsize 0.6, \
     rows using (NaN):1:ytic("")
unset multiplot
