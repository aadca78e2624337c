#!/usr/bin/env bash
# Finds tests that fail by chance: runs each suite many times beside two busy loops.
#
#   loadtest/flaky.sh [PACKAGE...]     default: all
#
# ROUNDS (20) is how often, JOBS (twice the processors) how many suites run at once, and
# RUN a pattern that chooses tests. The output of each failure is kept in a folder.
set -euo pipefail
cd "$(dirname "$0")/.."
rounds=${ROUNDS:-20}
jobs=${JOBS:-$((2 * $(getconf _NPROCESSORS_ONLN)))}
out=$(mktemp -d -t apiproxy-flaky.XXXXXX)
export out

set -m # each job is a process group of its own
stop() {
  for group in $(jobs -p); do kill -- "-$group" || true; done
  wait
  rm -f "$out"/*.test
}
trap 'stop 2>/dev/null' EXIT

echo "building the tests; results are in $out"
suites=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${@:-work}" | cut -d / -f 2-)
for suite in $suites; do go test -c -vet=off -o "$out/${suite//\//-}.test" "./$suite"; done

# try SUITE ROUND
try() {
  local name=$out/${1//\//-} TIMEFORMAT='%0R s, of a processor %0U + %0S s' took
  if took=$({ time (cd "$1" && "$name.test" -test.timeout 30m -test.run "${RUN:-}" >"$name.$2.log" 2>&1); } 2>&1); then
    rm "$name.$2.log"
    echo "ok   $1, round $2: $took"
  else
    echo "FAIL $1, round $2: $took; see $name.$2.log"
  fi
}
export -f try

for _ in 1 2; do while :; do :; done & done
for round in $(seq "$rounds"); do
  for suite in $suites; do echo "$suite $round"; done
done | xargs -P "$jobs" -L 1 bash -c 'try "$@"' - | tee "$out/results" &
wait $!
awk '{ n[$1]++ } END { printf "%d passed, %d failed\n", n["ok"], n["FAIL"]; exit n["FAIL"] > 0 }' "$out/results"
