# Background jobs with a time limit, for tests/run, which sets $work.
# shellcheck shell=bash disable=SC2154

# "START LABEL" of each running job, indexed by its process ID.
running=()

# Converts 90s, 45m or 2h to seconds.
seconds_of() {
  local form='^([1-9][0-9]*)([smh]?)$'
  [[ "$1" =~ $form ]] || return
  case "${BASH_REMATCH[2]}" in
    h) echo $((BASH_REMATCH[1] * 3600)) ;;
    m) echo $((BASH_REMATCH[1] * 60)) ;;
    *) echo "${BASH_REMATCH[1]}" ;;
  esac
}

# Starts a command in a process group of its own, whose ID is then in $!, with its output in LABEL.log: start_group LABEL COMMAND...
start_group() {
  local label="$1" session=()
  shift

  # Where Linux schedules by session (autogroup), a session per suite keeps one suite's busy threads from starving another's servers.
  # setsid forks in the leader of a process group, so the group comes from job control only where there is no setsid.
  if command -v setsid >/dev/null; then session=(setsid); else set -m; fi
  "${session[@]}" "$BASH" tests/runner/supervise "$work/$label" "$@" </dev/null >"$work/$label.log" 2>&1 &
  set +m
  disown
}

# Terminates a process group, and kills what remains of it after five seconds at most: stop_group ID
stop_group() {
  local deadline=$((SECONDS + 5))
  kill -TERM -- "-$1" 2>/dev/null
  while kill -0 "$1" 2>/dev/null && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.1; done
  kill -KILL -- "-$1" 2>/dev/null
}

# start_job LABEL COMMAND...
start_job() {
  start_group "$@"
  running[$!]="$SECONDS $1"
}

# Waits until a job exits or reaches the time limit, and ends the processes that it has left: await_job SECONDS CALLBACK
# The callback gets the job's label, its seconds, and its exit code, "killed" or "timeout".
await_job() {
  local id start label code
  while true; do
    for id in "${!running[@]}"; do
      start="${running[id]%% *}"
      label="${running[id]#* }"
      if ! kill -0 "$id" 2>/dev/null; then
        code="$(cat "$work/$label.code" 2>/dev/null || echo killed)"
      elif [ $((SECONDS - start)) -gt "$1" ]; then
        code=timeout
      else
        continue
      fi

      stop_group "$id"
      unset "running[$id]"
      "$2" "$label" $((SECONDS - start)) "$code"
      return
    done
    sleep 0.2
  done
}

stop_jobs() {
  local id
  for id in "${!running[@]}"; do stop_group "$id"; done
}

# The CPU time of a job and of the processes that it has waited for: cpu_seconds LABEL
cpu_seconds() {
  awk -F '[ms ]+' 'END { printf "%d", $1 * 60 + $2 + $3 * 60 + $4 }' "$work/$1.cpu" 2>/dev/null || echo 0
}
