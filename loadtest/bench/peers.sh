#!/usr/bin/env bash
# What a small GET costs a node with everything on, beside nginx in the same run: processor
# time for each request, added latency, memory. docs/reference/performance.md explains the rows.
# Only the ratios count: absolute numbers depend on the machine and on what else it does.
#
#   loadtest/bench/peers.sh [rounds] [seconds]        (default 5 rounds of 2 s, 2 minutes)
#   BEFORE=COMMIT loadtest/bench/peers.sh             (also the node of that commit, 3 minutes)
#
# Needs Linux with two cores, Debian's packages nginx-light and wrk (installed if
# missing and root), and Go. Everything listens on loopback. Proxies are pinned to one
# core, the load and the backend to another.
set -euo pipefail
cd "$(dirname "$0")/../.."
rounds=${1:-5} seconds=${2:-2} connections=64
load_core=0 proxy_core=1

need=()
command -v nginx >/dev/null || need+=(nginx-light)
command -v wrk >/dev/null || need+=(wrk)
[ ${#need[@]} = 0 ] || .ci/install "${need[@]}"

dir=$(mktemp -d)
pids=()
cleanup() {
  trap '' HUP INT TERM
  for p in "${pids[@]}"; do kill "$p" 2>/dev/null || true; done
  wait 2>/dev/null || true
  rm -rf "$dir"
}
trap cleanup EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

go build -o "$dir/dataplane" ./dataplane/cmd/dataplane
nodes=(19183)
if [ -n "${BEFORE:-}" ]; then
  git archive --prefix=source/ "$BEFORE" | tar -x -C "$dir"
  go -C "$dir/source" build -o "$dir/before" ./dataplane/cmd/dataplane
  nodes+=(19187)
fi

# Ports: 19180 the backend; 19181 and 19182 nginx; 19183 and 19187 nodes.
body=$(head -c 562 /dev/zero | tr '\0' x)
nginx_conf() { # name, and what its http block has
  cat > "$dir/$1.conf" <<C
pid "$dir/$1.pid"; daemon off; master_process off; error_log "$dir/error.log"; events { worker_connections 4096; }
http { keepalive_requests 1000000000; keepalive_timeout 1h; $2 }
C
}
nginx_conf backend "access_log off; server { listen 127.0.0.1:19180;
  location / { default_type application/json; return 200 '$body'; } }"
upstream() { # port, and more for its block
  echo "upstream up$1 { server 127.0.0.1:$1; keepalive 128; keepalive_requests 1000000000; keepalive_timeout 1h; }
    proxy_http_version 1.1; proxy_set_header Connection ''; proxy_set_header x-api-key secret-key;"
}
nginx_conf plain "access_log off; $(upstream 19180) server { listen 127.0.0.1:19181; location / { proxy_pass http://up19180; } }"
nginx_conf full "$(upstream 19180) $(cat <<'C'
  log_format j escape=json '{"time":"$time_iso8601","request_id":"$request_id","method":"$request_method","path":"$uri","status":$status,"latency":$request_time,"upstream":"$upstream_response_time","bytes":$body_bytes_sent,"client":"$remote_addr","ua":"$http_user_agent"}';
  limit_req_zone $binary_remote_addr zone=ip:10m rate=900000r/s;
  limit_req_zone $server_name zone=all:1m rate=900000r/s;
  limit_req_zone $proxy_host zone=up:1m rate=900000r/s;
  limit_req zone=ip burst=100000 nodelay; limit_req zone=all burst=100000 nodelay; limit_req zone=up burst=100000 nodelay;
  add_header X-Request-ID $request_id;
C
) access_log $dir/full.log j buffer=64k flush=1s; server { listen 127.0.0.1:19182; location / { proxy_pass http://up19180; } }"

auth='auth: {type: header, header: x-api-key, value_env: BENCH_KEY}'
cat > "$dir/node.yaml" <<C
rate_limit:
  global: {rate: 900000000, burst: 1000000000}
  per_ip: {rate: 900000000, burst: 1000000000}
  per_provider: {api: {rate: 900000000, burst: 1000000000}}
providers:
  api: {prefix: /api/, upstream: "http://127.0.0.1:19180", cache_mode: off, $auth}
C
# 1,000 requests a second, a few ms apart.
echo 'delay = function() return math.random(0, 2 * DELAY) end' > "$dir/delay.lua"
sed 's/DELAY/15.5/' "$dir/delay.lua" > "$dir/paced16.lua"     # of 16 connections
sed 's/DELAY/1000/' "$dir/delay.lua" > "$dir/paced1000.lua"   # of 1,000 connections

declare -A pid
start() { taskset -c "$2" "${@:3}" >"$dir/$1.out" 2>&1 & pid[$1]=$!; pids+=($!); }
start backend $load_core nginx -c "$dir/backend.conf"
for name in plain full; do start $name $proxy_core nginx -c "$dir/$name.conf"; done
export BENCH_KEY=secret-key GOMAXPROCS=1
start node $proxy_core "$dir/dataplane" --config "$dir/node.yaml" --listen 127.0.0.1:19183 --data-dir "$dir/data" --log-dir "$dir/logs"
[ -z "${BEFORE:-}" ] || start before $proxy_core "$dir/before" --config "$dir/node.yaml" --listen 127.0.0.1:19187 --data-dir "$dir/data0" --log-dir "$dir/logs0"
for port in 19180 19181 19182 "${nodes[@]}"; do
  for _ in $(seq 100); do (exec 3<>/dev/tcp/127.0.0.1/"$port") 2>/dev/null && break; sleep 0.05; done
done

for name in "${!pid[@]}"; do
  kill -0 "${pid[$name]}" 2>/dev/null || { echo "$name did not start:" >&2; tail -3 "$dir/$name.out" "$dir/error.log" >&2; exit 1; }
done

load() { taskset -c $load_core wrk -t1 --latency "$@" > "$dir/wrk"; }
check() { # ends the run if an answer was wrong or missing: such a figure means nothing
  ! grep -E 'Non-2xx|(connect|read|write) [1-9]' "$dir/wrk" >&2 || { echo "wrong answers from $1" >&2; exit 1; }
}
cpu() { cat /proc/"$1"/task/*/schedstat | awk '{s+=$1} END {printf "%d", s/1000}'; } # microseconds
cost() { # process, URL -> microseconds of processor time for each request
  local before
  before=$(cpu "${pid[$1]}")
  load -c$connections -d"${seconds}s" "http://127.0.0.1:$2"
  check "$1"
  awk -v t=$(($(cpu "${pid[$1]}") - before)) '/requests in/ {printf "%.2f", t/$1}' "$dir/wrk"
}
latency() { # URL -> 50th and 99th percentile in microseconds
  load -c16 -d"${seconds}s" -s "$dir/paced16.lua" "http://127.0.0.1:$1"
  check "$1"
  awk '$1 == "50%" || $1 == "99%" {v=$2+0; if ($2 ~ /[0-9]ms/) v*=1000; else if ($2 !~ /us/) v*=1e6; printf "%d ", v}' "$dir/wrk"
}

memory() { # process, URL -> MB with 1,000 clients, each of which asks about once a second
  load -c1000 -d6s -s "$dir/paced1000.lua" "http://127.0.0.1:$2" &
  sleep 5
  awk '/VmRSS/ {printf "%.0f", $2/1024}' "/proc/${pid[$1]}/status"
  wait $!
  check "$1"
}
theirs_memory=$(memory plain 19181/t)
ours_memory=$(memory node 19183/api/t)
old_memory=${BEFORE:+$(memory before 19187/api/t)}

rows=( # target; what; of nginx: process, URL; of the node: URL
  '1.15|small GET / nginx|plain|19181/t|19183/api/t'
  '0.97|small GET / nginx with limits and log|full|19182/t|19183/api/t'
)
for round in $(seq 0 "$rounds"); do
  if [ "$round" = 1 ]; then rm "$dir"/row* "$dir"/latency; fi # round 0 warms up
  echo "round $round of $rounds" >&2
  for i in "${!rows[@]}"; do
    IFS='|' read -r _ _ name theirs ours <<<"${rows[i]}"
    a=$(cost "$name" "$theirs")
    b=$(cost node "$ours")
    c=${BEFORE:+$(cost before "${ours/19183/19187}")}
    echo "$a $b $c" >> "$dir/row$i"
  done
  direct=$(latency 19180/t)
  a=$(latency 19181/t)
  b=$(latency 19183/api/t)
  c=${BEFORE:+$(latency 19187/api/t)}
  echo "$direct $a $b $c" >> "$dir/latency"
done

# Whatever else the machine does adds to a figure, so the least of all rounds is the best.
least() { awk -v c="$1" '!n++ || $c < m {m = $c} END {print m}' "$2"; }
line() { printf '%-42s %10s %10s %7s %8s %10s\n' "$@"; }
ratio() { awk "BEGIN {printf \"%.2f\", $1 / $2}"; }
line '' nginx node ratio target "${BEFORE:+before}"
for i in "${!rows[@]}"; do
  IFS='|' read -r target what _ <<<"${rows[i]}"
  theirs=$(least 1 "$dir/row$i") ours=$(least 2 "$dir/row$i")
  line "$what" "$theirs µs" "$ours µs" "$(ratio "$ours" "$theirs")" "<= $target" "${BEFORE:+$(least 3 "$dir/row$i") µs}"
done
for p in '50 1 1.1' '99 2 1.3'; do
  read -r percentile column target <<<"$p"
  direct=$(least "$column" "$dir/latency")
  theirs=$(($(least $((column + 2)) "$dir/latency") - direct)) ours=$(($(least $((column + 4)) "$dir/latency") - direct))
  line "added latency at 1,000/s, ${percentile}th percentile" "$theirs µs" "$ours µs" "$(ratio "$ours" "$theirs")" "<= $target" \
    "${BEFORE:+$(($(least $((column + 6)) "$dir/latency") - direct)) µs}"
done
line 'memory with 1,000 connections' "$theirs_memory MB" "$ours_memory MB" '' '<= 28 MB' "${BEFORE:+$old_memory MB}"
