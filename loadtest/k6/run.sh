#!/bin/sh
# Starts the all-in-one on ports of its own, runs scripts against it, stops it:
#   loadtest/k6/run.sh smoke load        (make load)
#   RATE=500 DURATION=1m loadtest/k6/run.sh load
#   loadtest/k6/run.sh --find-k6         (only checks that k6 is there)
# It uses the k6 on the PATH, or the one that K6 names.
# Against something that runs already: see docs/operate/load-tests.md.
# Summaries: loadtest/k6/out/<script>.json. per_ip is raised (config.yaml), unless scale_out runs alone.
set -eu
k6=$(command -v "${K6:-k6}" || true)
if [ ! -f "$k6" ] || [ ! -x "$k6" ]; then
  echo "cannot run ${K6:-k6}: install k6 (https://grafana.com/docs/k6/latest/set-up/install-k6/), or set K6 to the path of the program" >&2
  echo "To load a cluster with Go alone, run: make build && bin/accuracy --bin bin --short" >&2
  exit 1
fi
[ "${1:-}" != --find-k6 ] || exit 0
case $k6 in /*) ;; *) k6=$PWD/$k6 ;; esac
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
[ $# -gt 0 ] || set -- smoke load
nodes=${NODE_COUNT:-3}
port=${PORT:-18080}
if curl -s -o /dev/null "http://127.0.0.1:$port/health"; then
  echo "something answers at port $port already, perhaps the all-in-one of a run that was killed; end it or set PORT" >&2
  exit 1
fi
pid='' work=''
finish() {
  trap '' HUP INT TERM
  for p in ${!-} $pid; do # k6, which $! names from the moment it is there, and the all-in-one
    kill "$p" 2>/dev/null || true
    wait "$p" 2>/dev/null || true
  done
  [ -z "$work" ] || rm -rf "$work"
}
trap finish EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
work=$(mktemp -d)
mkdir -p out
config=config.yaml
[ "$*" != scale_out ] || config=$root/deploy/config/config.yaml
"$root/bin/allinone" --nodes "$nodes" --listen "127.0.0.1:$port" --provider-listen "127.0.0.1:$((port + 900))" \
  --control-listen "127.0.0.1:$((port + 90))" --config "$config" --data-dir "$work/data" --log-dir "$work/logs" >"$work/out" 2>&1 &
pid=$!

PROXY=
i=0
while [ $i -lt "$nodes" ]; do
  PROXY="$PROXY${PROXY:+,}http://127.0.0.1:$((port + i))"
  i=$((i + 1))
done
export PROXY ORACLE="http://127.0.0.1:$((port + 900))" OUT=out CONTROL="http://127.0.0.1:$((port + 90))" BREAKER_TIMEOUT=3 K6_NO_USAGE_REPORT=true
tries=0
until curl -fs "${PROXY##*,}/ready" >/dev/null && curl -fs "$CONTROL/ready" >/dev/null; do
  tries=$((tries + 1))
  if [ $tries -ge 100 ] || ! kill -0 "$pid" 2>/dev/null; then
    echo "the all-in-one does not start:" >&2
    cat "$work/out" >&2
    exit 1
  fi
  sleep 0.2
done
echo "configuration: $config, $nodes nodes and a controller"
failed=
for script; do
  "$k6" run --quiet --no-color "$script.js" & # waiting for it, unlike running it, ends with a signal
  wait $! || failed="$failed $script"
done
[ -z "$failed" ] || { echo "FAILED:$failed" >&2; exit 1; }
