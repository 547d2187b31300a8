# The process that hosts the servers of all suites in a run on the .NET runtime, for tests/run, which sets $work.
# shellcheck shell=bash disable=SC2154

host=
host_label="shared host"
host_directory=
export GRANARY_TEST_HOST=

start_host() {
  # Not in $work, because the path of a socket has at most 104 bytes.
  host_directory="$(mktemp -d)" || abort "there is no temporary directory"
  GRANARY_TEST_HOST="$host_directory/socket"
  start_group "$host_label" tests/Granary.TestHost/bin/Release/net11.0/Granary.TestHost "$GRANARY_TEST_HOST"
  host=$!
  until [ -S "$GRANARY_TEST_HOST" ]; do
    kill -0 "$host" 2>/dev/null || { finish_host; finish; }
    sleep 0.1
  done
}

stop_host() {
  [ -n "$host" ] || return 0
  stop_group "$host"
  rm -rf "$host_directory"
  host=
}

# Stops the host and records its CPU time. A host that has exited by itself fails the run.
finish_host() {
  [ -n "$host" ] || return 0
  if ! kill -0 "$host" 2>/dev/null; then
    cat "$work/$host_label.log"
    fail "the $host_label has exited, see above"
  fi
  stop_host
  rows+=("$(row '' "$(minutes "$(cpu_seconds "$host_label")")" '' '' '' "$host_label")")
}
