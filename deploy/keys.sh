# shellcheck shell=sh disable=SC2154
# How apply.sh and rollout.sh observe the keys, through the controller's container $control.
# Secrets pass only through pipes, because other users can read a program's arguments.

checks_keys() { [ "${CHECK_KEYS:-yes}" != no ]; }
variables_of() { docker inspect -f '{{.Id}} {{json .Config.Env}}' "$@"; }

# These print nothing while the controller is unavailable.
read_status() { docker exec "$control" apiproxy status -o json 2>/dev/null || true; }
read_published() { docker exec "$control" apiproxy config get -o json 2>/dev/null || true; }

# changed_keys NODE: KEY VARIABLES [OLD_NODE] for each key that differs from $published_before and $old_variables.
changed_keys() {
  decide changed-keys published-before "$published_before" published "$published" old-nodes "$old_variables" new-node "$(variables_of "$1")" ||
    echo "$me: warning: cannot check the changed keys" >&2
}

# with_timeout COMMAND...: a provider that hangs must not hold up the repair of another's key. macOS lacks timeout(1).
with_timeout() {
  seconds=${ROLLOUT_TEST_TIMEOUT:-10}
  deadline=$(($(date +%s) + seconds))
  "$@" &
  while kill -0 $! 2>/dev/null; do
    if [ "$(date +%s)" -ge "$deadline" ]; then
      kill -KILL $!
      echo "no response within $seconds s"
      return
    fi
    sleep 0.2
  done
}

# test_key KEY NODE new|old: sends the provider's test request through that node, and sets $verdict and $reason.
test_key() {
  for attempt in 1 2 3; do
    [ "$attempt" = 1 ] || sleep "${ROLLOUT_SETTLE:-1}" # for a rate limit, and for the node's next report
    result=$(with_timeout docker exec -e APIPROXY_CALLER_TOKEN "$control" apiproxy providers test "${1%%/*}" --proxy "http://$(echo "$2" | cut -c1-12):8080" -o json 2>&1) || true
    result=$(decide verdict key "$1" test "$result" published "$published" status-before "$status_before" status "$([ "$3" = old ] || read_status)") ||
      result='unknown see the error above'
    verdict=${result%% *} reason=${result#* }
    case $3-$verdict in *-busy | new-served) ;; *) break ;; esac
  done
}

# test_new_key KEY VARIABLES NODE: sets $verdict, and warns if the test is inconclusive.
test_new_key() {
  echo "$me: testing $2 at ${1%%/*}"
  test_key "$1" "$3" new
  case $verdict in accepted | rejected) ;; *) echo "$me: warning: $2 is untested: $reason" >&2 ;; esac
}
