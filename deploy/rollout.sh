#!/bin/sh
# Replaces all nodes, one after the other, without losing a request: start a new
# one, wait until it is ready, drain an old one:
#   make rollout               builds the image first
#   BUILD=no make rollout      with the image that is there, such as VERSION=1.2
# Ended before its end, it leaves as many nodes as there were. It can be run again: it
# replaces all nodes anew.
set -eu
. "$(dirname -- "$0")/stack.sh"
patience=${ROLLOUT_PATIENCE:-120} # seconds for a new node to become ready
settle=${ROLLOUT_SETTLE:-2}       # seconds for the balancer, which asks twice a second, and reloads
wanted=.rollout                   # a file with the number of nodes; there during a run, and after a kill
step=''

nodes() { $COMPOSE ps -q api-proxy; }
all() { $COMPOSE ps -aq api-proxy; }
count_of() { echo "$1" | grep -c . || true; }

drain() { # NODE
  docker stop -t 60 "$1" >/dev/null
  docker rm -v "$1" >/dev/null
}
finish() {
  status=$?
  uninterrupted
  case $step in
    starting) # the new node goes, whatever has become of it
      for new in $(all | grep -vxF "$before" || true); do drain "$new"; done ;;
    draining) drain "$node" ;;
  esac
  rm -f "$wanted"
  exit "$status"
}

old=$(nodes)
count=$(count_of "$old")
[ "$count" -gt 0 ] || fail "no node is running; start with: $COMPOSE up -d"
[ "${BUILD:-yes}" = no ] || $COMPOSE build api-proxy
catch

# What a run that was killed has left: a node that was stopped, which Compose would
# start again with its old image, and one too many.
$COMPOSE rm -f -v api-proxy >/dev/null 2>&1
if [ -s "$wanted" ] && [ "$count" -gt "$(cat "$wanted")" ]; then
  count=$(cat "$wanted")
  echo "rollout: the previous run was killed; scaling back to $count nodes"
  step=draining
  for node in $(echo "$old" | tail -n "+$((count + 1))"); do drain "$node"; done
  step=''
  old=$(nodes)
fi
echo "$count" >"$wanted"

for node in $old; do
  before=$(all)
  step=starting
  $COMPOSE up -d --no-deps --no-recreate --scale api-proxy=$((count + 1)) api-proxy >/dev/null 2>&1 ||
    $COMPOSE up -d --no-deps --no-recreate --scale api-proxy=$((count + 1)) api-proxy
  new=$(nodes | grep -vxF "$before" || true)
  [ -n "$new" ] || fail "no new node was started; the old nodes keep running"
  waited=0
  # health is /health; /ready, which a node without a configuration refuses, too.
  until docker exec "$new" ops health /ready >/dev/null 2>&1; do
    if [ "$waited" -ge "$patience" ]; then
      echo "rollout: the new node did not become ready; the old nodes keep running. Its last log lines:" >&2
      docker logs --tail 20 "$new" >&2
      exit 1
    fi
    sleep 1
    waited=$((waited + 1))
  done
  sleep "$settle"
  step=draining
  drain "$node"
  step=''
  echo "rollout: $(echo "$new" | cut -c1-12) took over from $(echo "$node" | cut -c1-12)"
done
