# Peak memory of troupe-server and redis-server by workload. Called by scripts/plot.
set datafile separator ","
set terminal svg size 980,420 font "sans-serif,13" background "white"
set output out
set grid ytics linecolor "#dddddd"
set style data histograms
set style fill solid
set yrange [0:*]
set ylabel "MB"
plot data skip 1 using 2:xtic(1) linecolor "#c0392b" title "redis-server, peak", \
     data skip 1 using 3 linecolor "#1f5fa8" title "troupe-server, peak", \
     data skip 1 using 4 linecolor "#8fb4de" title "troupe-server, used\\_memory"
