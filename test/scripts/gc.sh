# Sourced by the scripts that run the compiler and the linters. With 12 GiB of memory or more, those collect their
# garbage less often, which saves a quarter of their time.
if awk '/^MemTotal:/ { exit $2 < 12e6 }' /proc/meminfo; then export GOGC=400 GOMEMLIMIT=5GiB; fi
