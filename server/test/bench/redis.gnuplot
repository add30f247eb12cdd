# Throughput of troupe-server and redis-server by number of clients. Called by scripts/plot.
set datafile separator ","
set terminal svg size 980,760 font "sans-serif,13" background "white"
set output out
set grid xtics ytics linecolor "#dddddd"
set multiplot layout 2,2
set logscale x
set xtics (1, 10, 50, 100, 200)
set yrange [0:*]
set ylabel "requests per second"
set xlabel "clients"
set key bottom right

of(storage, command, server) = sprintf("< awk -F, '$1 == \"%s\" && $2 == \"%s\" && $4 == \"%s\"' '%s'", storage, command, server, data)

do for [storage in "memory disk"] {
  do for [command in "SET GET"] {
    set title sprintf("%s, %s", command, storage eq "disk" ? "on disk" : "in memory")
    plot of(storage, command, "redis") using 3:5 with linespoints linecolor "#c0392b" pointtype 7 title "redis-server", \
         of(storage, command, "troupe") using 3:5 with linespoints linecolor "#1f5fa8" pointtype 7 title "troupe-server"
  }
}
unset multiplot
