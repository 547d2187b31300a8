# Counts the outcomes of the suites and prints the summary, for tests/run, which sets $work, $results, $options and the limits.
# shellcheck shell=bash disable=SC2154

passed=0
failed=0
left_out=0
notes=()
rows=()
step_start=0

fail() { notes+=("$1"); failed=$((failed + 1)); }

abort() { fail "$1"; finish; }

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

row() { printf '%7s %6s %6s %10s %7s  %s\n' "$@"; }

# Records the time since the previous step: record_step NAME
record_step() {
  rows+=("$(row "$(minutes $((SECONDS - step_start)))" '' '' '' '' "$1")")
  step_start=$SECONDS
}

# Reads a count from the summary at the end of a suite's log. A suite that crashed has none: count LABEL KIND
count() { sed -nE "s/^ +$2: ([0-9]+)\$/\1/p" "$work/$1.log" | tail -n 1 | grep . || echo 0; }

# count_entries LABEL KIND
count_entries() { grep -c "^$2 " "$work/$1.journal"; }

# Prints the distinct journal entries of all suites, without their kind: entries KIND
entries() { cat "$work"/*.journal 2>/dev/null | sed -n "s/^$1 //p" | LC_ALL=C sort -u; }

# Counts a suite's tests, and prints its log if it failed or if options were passed to it: record_suite LABEL SECONDS CODE
record_suite() {
  local label="$1" code="$3" no_tests=8 good bad left
  good="$(count "$label" succeeded)"
  bad="$(count "$label" failed)"
  left="$(count_entries "$label" left-out)"
  passed=$((passed + good))
  failed=$((failed + bad))
  left_out=$((left_out + left))
  rows+=("$(row "$(minutes "$2")" "$(minutes "$(cpu_seconds "$label")")" $((good + bad)) \
    "$(count_entries "$label" process)" "$(count_entries "$label" hosted)" "$label")")
  echo "$(minutes "$SECONDS") $label: $good passed, $bad failed$([ "$left" -eq 0 ] || echo ", $left left out")"
  if [ "$code" = "$no_tests" ] && [ "$left" -gt 0 ]; then return; fi

  if [ "$code" != 0 ] || [ "${#options[@]}" -gt 0 ]; then cat "$work/$label.log"; fi
  awk '/^ +(at (System|Microsoft|Grpc)\.|--- End|----- Inner)/ { next }
    /^failed / && ++found <= 3 { lines = 12 } lines-- > 0 { print substr($0, 1, 400) }' "$work/$label.log" >>"$work/failures"
  if [ "$code" = "$no_tests" ] && [ "${#options[@]}" -gt 0 ]; then
    notes+=("$label: no test matches the options")
  elif [ "$code" = "$no_tests" ]; then
    fail "$label: has no tests"
  elif [ "$code" = timeout ]; then
    fail "$label: not done within $suite_timeout"
  elif [ "$bad" -gt 0 ]; then
    notes+=("$label: $bad failed, see above")
  elif [ "$code" != 0 ]; then
    fail "$label: exited with code $code"
  fi
}

# Prints the ten slowest tests of all xUnit reports.
print_slowest() {
  local reports=("$work"/*.xml)
  [ $((passed + failed)) -gt 0 ] && [ -e "${reports[0]}" ] || return
  echo "Slowest tests:"
  grep -ho '<test [^>]*>' "${reports[@]}" |
    sed -E 's/.* name="(Granary\.)?([^"]*)".* time="([0-9.]+)".*/\3 \2/; s/&quot;/"/g' |
    LC_ALL=C sort -rn | LC_ALL=C awk 'NR <= 10 { seconds = $1; $1 = ""; printf "  %5.0f s %.170s\n", seconds, $0 }'
}

report_needs() {
  local tests need user
  while read -r need user; do
    fail "$user uses $need without declaring it: add [Needs(Need.$need)]"
  done < <(entries undeclared)

  [ "$left_out" -gt 0 ] || return
  entries left-out >"$work/left-out.txt"
  echo "Left out: $left_out tests, which $results/left-out.txt lists. $results/needs has the output of the probes."
  cut -d ' ' -f 1 "$work/left-out.txt" | tr , '\n' | sort | uniq -c | while read -r tests need; do
    printf '%7d need %s: %s\n' "$tests" "$need" "$(tail -n 1 "$work/needs/$need/error")"
  done
  [ -z "${CI:-}" ] || fail "CI is set, so no test may be left out"
}

finish() {
  echo
  if [ "${#rows[@]}" -gt 0 ]; then
    echo "Up to $max_jobs suites run concurrently. They start Granary in processes of its own, or in the shared host:"
    row time CPU tests processes hosted ''
    printf '%s\n' "${rows[@]}"
  fi
  print_slowest

  # A failed test's output can be very long, so its first lines are repeated here.
  [ ! -s "$work/failures" ] || { echo "First failures:"; head -n 40 "$work/failures"; }
  report_needs
  echo "The run took $(minutes "$SECONDS")."
  [ "${#notes[@]}" -eq 0 ] || printf '%s\n' "${notes[@]}"
  echo "$passed passed, $failed failed"
  if [ "$failed" -eq 0 ] && [ $((passed + left_out)) -gt 0 ]; then exit 0; else exit 1; fi
}
