# shellcheck shell=bash
# Uses granary.exe as a user of Windows does. tests/platforms/wine sources this file.

# check_commands PROGRAM EVENT_LOG_TRACE
check_commands() {
  exe="$1"
  events="$2"
  drive="$WINEPREFIX/drive_c"

  # Between the ports of the suites and the kernel's ephemeral ports.
  url="http://127.0.0.1:$((32001 + RANDOM % 700))"
  listen=(--listen-client-urls "$url" --advertise-client-urls "$url")

  check data_survives_a_kill_and_ctrl_c_stops_cleanly
  check a_backup_is_restored 'C:\backup 1' 'file:///C:/backup%201'
  check a_backup_is_restored 'file://C:\backup2' 'C:/backup2'
  check a_path_that_is_too_long_for_rocksdb_is_refused
  check redirected_output_is_utf8
  check the_service_starts_stops_and_keeps_its_data
  check a_service_that_cannot_start_logs_why_and_exits
}

etcdctl() { "$GRANARY_ETCD/etcdctl" --endpoints "$url" --command-timeout 60s "$@"; }

has_greeting() { [ "$(etcdctl get greeting --print-value-only)" = hello ]; }

eventually() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*"; return 1; }
    sleep 0.5
  done
}

serve() {
  : >"$drive/log"
  wine "$exe" "${listen[@]}" "$@" </dev/null >>"$drive/log" 2>&1 &
  server=$!
  trap 'kill -KILL "$server"; cat "$drive/log"' EXIT
  eventually grep -E 'ready to serve|^granary: ' "$drive/log"
  grep -q 'ready to serve' "$drive/log"
}

# Wine delivers SIGINT as Ctrl-C.
stop() {
  kill -INT "$server"
  wait "$server"
  trap - EXIT
}

refuses() {
  local words="$1" said
  shift
  if said="$(timeout 180 wine "$exe" "$@" 2>&1 </dev/null)" || [[ "$said" != *"$words"* ]]; then
    echo "expected a failure with \"$words\": $said"
    return 1
  fi
}

data_survives_a_kill_and_ctrl_c_stops_cleanly() {
  serve --data-dir 'C:\Zoë 穀倉\data'
  etcdctl put greeting hello >/dev/null
  refuses 'in use' --data-dir 'C:\Zoë 穀倉\data' "${listen[@]}"
  kill -KILL "$server"
  wait "$server" 2>/dev/null || true
  serve --data-dir 'c:/Zoë 穀倉/data/'
  has_greeting
  stop
  [ -f "$drive/Zoë 穀倉/data/store/CURRENT" ]
}

# Writes a backup by one form of its location, and reads it by another.
a_backup_is_restored() {
  rm -rf "$drive/original" "$drive/restored"
  serve --data-dir 'C:\original' --backup-url "$1"
  eventually wine "$exe" backup verify "$2"
  etcdctl put greeting hello >/dev/null
  stop
  refuses 'at most 180 characters' backup restore "$2" --output "C:\\$(printf '%0190d' 0)\\snapshot.db"
  wine "$exe" backup restore "$2" --data-dir 'C:\restored' </dev/null >/dev/null
  serve --data-dir 'C:\restored'
  has_greeting
  stop
}

a_path_that_is_too_long_for_rocksdb_is_refused() { refuses 'at most 200 characters' --data-dir "C:\\$(printf '%0198d' 0)" "${listen[@]}"; }

redirected_output_is_utf8() { refuses 'Zoë 穀倉.yml' --config-file 'C:\Zoë 穀倉.yml'; }

sc() { wine sc "$@" </dev/null >/dev/null; }

create_service() { sc create "$1" binPath= "\"$(wine winepath --windows "$exe")\" $2"; }

has_no_process() { [[ "$(wine wmic process get name </dev/null | tr -d '\0')" != *granary.exe* ]]; }

the_service_starts_stops_and_keeps_its_data() {
  printf '%s\n' 'data-dir: C:\service' "listen-client-urls: $url" "advertise-client-urls: $url" >"$drive/granary.yml"
  create_service granary '--config-file C:\granary.yml'
  sc start granary
  eventually etcdctl put greeting hello
  eventually grep "ReportEvent.*ready to serve" "$events"
  sc stop granary
  eventually has_no_process

  # Only a graceful stop writes the store's tables.
  compgen -G "$drive/service/store/*.sst" >/dev/null
  sc start granary
  eventually has_greeting
  sc stop granary
  eventually has_no_process
}

a_service_that_cannot_start_logs_why_and_exits() {
  create_service broken '--config-file C:\missing.yml'
  sc start broken
  eventually grep "ReportEvent.*cannot read the configuration file" "$events"
  eventually has_no_process
}
