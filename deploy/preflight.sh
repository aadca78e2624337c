# shellcheck shell=sh disable=SC2154
# The checks that apply.sh makes before it replaces a container. They read its $settings (the output
# of "compose config"), $containers and $direction. They must also work with the programs
# of the previous release.

refuse() { fail "$*
Nothing was changed."; }

first_of() { echo "$containers" | awk -v service="$1" '$1 == service { print $2; exit }'; }

# A trial is a container with a service's new settings, but without its ports and DNS name.
trial=api-proxy-trial-$(pwd | cksum | cut -d ' ' -f 1)
remove_trial() { docker rm -fv "$trial" >/dev/null 2>&1 || true; }

# address_taken SERVICE: whether its trial has failed, by $result, on the fixed address that the running container holds.
address_taken() {
  case $result in *'Address already in use'*) echo "apply: cannot check $1 beforehand, because it has a fixed address" >&2 ;; *) return 1 ;; esac
}

# Compose 1 stops the old container, and then fails on a field that Docker 26 has dropped.
check_compose() {
  $COMPOSE version --short | grep -q '^1\.' || return 0
  engine=$(docker version -f '{{.Server.Version}}')
  [ "${engine%%.*}" -lt 26 ] || fail "Compose 1 cannot replace a container on Docker $engine; nothing was changed.
Install the Compose plugin, and run: COMPOSE='docker compose' make apply"
}

# wanted KEY: the lines of that key in all services, each after its service's name. Compose 1 prints no JSON.
wanted() {
  printf '%s\n' "$settings" | tr -d "\"'" | awk -v wanted="$1:" '
    /^[^ ]/ { section = $1 }
    /^  [^ ]/ { service = $1; sub(/:$/, "", service); key = "" }
    /^    [^ -]/ { key = $1; $1 = "" }
    section == "services:" && key == wanted && /[^ ]/ { print service, $0 }'
}
wanted_tag() { wanted image | sed -n "s/^$1 .*://p"; }
own_images() { wanted image | grep ' api-proxy/'; }

# step FROM TO: upgrade, rollback, gap (a release lies between), or nothing for the same tag.
# A tag that is no version, such as "latest", counts as an upgrade, unless TO is an earlier release.
step() {
  [ "$1" != "$2" ] || return 0
  guess=upgrade
  if older_release "$2"; then guess=rollback; fi
  awk -v from="${1#v}" -v to="${2#v}" -v guess="$guess" 'BEGIN {
    version = "^[0-9]+[.][0-9]+"
    if (from !~ version || to !~ version) { print guess; exit }
    split(from, a, "."); split(to, b, ".")
    for (i = 1; i < 3 && a[i] + 0 == b[i] + 0; i++) continue
    rise = b[i] - a[i]
    if (i == 2 && (rise > 1 || rise < -1)) print "gap"
    else print (rise < 0 ? "rollback" : "upgrade")
  }'
}

# find_direction asks every container, because an interrupted run leaves two versions.
find_direction() {
  found=''
  for service in control-plane control-2 control-3 api-proxy; do
    to=$(wanted_tag "$service")
    [ -n "$to" ] || continue
    case $(step "$(wanted_tag api-proxy)" "$to") in
      rollback | gap) refuse "a Compose file keeps $service on $to, which cannot lead nodes of $(wanted_tag api-proxy). Give both the same version." ;;
    esac
    for from in $(echo "$containers" | awk -v service="$service" '$1 == service { print $NF }'); do
      case $(step "${from##*:}" "$to") in
        gap) refuse "$service runs $from, and the files name $to. A running cluster moves one release at a time; see docs/operate/upgrade.md." ;;
        rollback) found=rollback ;;
        upgrade) found=${found:-upgrade} ;;
      esac
    done
  done
  echo "$found"
}

prepare_images() {
  own_images | while read -r service name; do
    [ -z "$(image_id "$name")" ] || continue
    # A build would put the new programs under the old tag.
    [ "$direction" != rollback ] || refuse "the image $name is missing. Check VERSION in .env, or build it with the files of that release."
    wanted build | grep -q "^$service " || continue
    $COMPOSE build "$service" </dev/null || refuse "cannot build $name. With a release, load its images first."
  done
}

# wanted_ports: SERVICE ADDRESS:PORT for each published TCP port. Compose 1 also prints the short syntax.
wanted_ports() {
  wanted ports | awk '
    function flush() { if (port ~ /^[1-9][0-9]*$/ && !udp) print service, address ":" port }
    $2 == "-" { flush(); service = $1; address = "0.0.0.0"; port = ""; udp = 0; sub(/ - /, " ") }
    /udp$/ { udp = 1 }
    $2 == "host_ip:" { address = ($3 ~ /:/ ? "[" $3 "]" : $3) }
    $2 == "published:" { port = $3 }
    $2 ~ /:.*:/ { parts = split($2, part, ":"); port = part[parts - 1]; address = $2; sub(/:[^:]*:[^:]*$/, "", address) }
    END { flush() }'
}

# check_ports lets Docker bind each new port once.
check_ports() {
  twice=$(wanted_ports | cut -d ' ' -f 2 | sort | uniq -d)
  [ -z "$twice" ] || refuse "$twice is published twice. Choose another port in .env."
  wanted_ports | while read -r service port; do
    held=$(docker port "$(first_of "$service")" 2>/dev/null | sed 's/.* //')
    if echo "$held" | grep -qxF "$port"; then continue; fi
    probe=$port
    if echo "$held" | grep -q ":${port##*:}\$"; then probe=${port%:*}:; fi # Only the address is new.
    docker run --name "$trial" -p "$probe:1" --entrypoint true "$(wanted image | awk '$1 == "nginx-lb" { print $2 }')" ||
      refuse "$service cannot listen on $port. Choose a free port, and an address of this machine, in .env."
    remove_trial
  done
}

check_balancer() {
  path=/ready
  # This run may be the repair of nodes that are down.
  docker exec "$(first_of nginx-lb)" ops health /ready >/dev/null 2>&1 || path=/lb-health
  result=$($COMPOSE run -d --name "$trial" --no-deps nginx-lb 2>&1) || {
    if address_taken nginx-lb; then remove_trial; return; fi
    refuse "$result"
  }
  (ROLLOUT_PATIENCE=${ROLLOUT_PATIENCE:-30} && await_ready "$trial" $path) || refuse "the balancer does not work with these settings; its log is above."
  remove_trial
}

variables_of() { docker inspect -f '{{json .Config.Env}}' "$1"; }

# check_service SERVICE: lets its program check the new settings, and prints the variables that it got.
check_service() {
  result=$($COMPOSE run -T --name "$trial" --no-deps "$1" --check 2>&1 </dev/null) || address_taken "$1" || refuse "$1 does not accept .env or the configuration file:
$result"
  variables_of "$trial"
  remove_trial
}

check_configuration() {
  node_variables=$(check_service api-proxy)
  control_variables=$(check_service control-plane)
  control=$(first_of control-plane)
  if [ "$direction" = rollback ]; then check_published; fi
  if [ "${CHECK_KEYS:-yes}" != no ]; then check_keys; fi
}

# check_published: the older release must also know the settings that commands have made.
check_published() {
  published=$(docker exec "$control" apiproxy config get --short 2>/dev/null) || return 0 # A failed upgrade may leave no controller.
  result=$(printf '%s\n' "$published" | $COMPOSE run -T --name "$trial" --no-deps --entrypoint apiproxy control-plane check - 2>&1) ||
    address_taken control-plane ||
    refuse "the older release cannot read the published configuration. Remove these settings with apiproxy config unset:
$result"
  remove_trial
}

# file_changes VARIABLES: how the file, read with these variables, differs from the published configuration.
file_changes() {
  lines=$(printf '%s\n' "$1" | jq -r '.[] | select(contains("\n") | not)')
  file=$(printf '%s\n' "$lines" | sed -n 's/^APIPROXY_CONFIG=//p')
  printf '%s\n' "$lines" | docker exec --env-file /dev/stdin "$control" apiproxy config diff -f "$file" -o json 2>/dev/null
}

# Keys pass only through pipes, because other users can read a program's arguments.
check_keys() {
  node=$(first_of api-proxy)
  if [ -z "$node" ] || ! command -v jq >/dev/null || ! published=$(docker exec "$control" apiproxy config get -o json 2>/dev/null); then
    echo "apply: cannot check the keys; that needs jq, a node and a running controller" >&2
    return
  fi
  # The running controller cannot read a file that needs the new variables or the new release.
  edits=$(docker exec "$control" apiproxy reload --dry-run -o json 2>/dev/null) || edits='{}'
  before=$(file_changes "$(variables_of "$control")") || before='{}'
  after=$(file_changes "$control_variables") || after='{}'
  reasons=$(printf '%s\n' "$published" "$(variables_of "$node")" "$node_variables" "$edits" "$before" "$after" |
    jq -rs --arg direction "$direction" -f deploy/lostkeys.jq)
  [ -z "$reasons" ] || refuse "$reasons
To go on anyway: CHECK_KEYS=no make apply"
}
