# Prints the reasons why make apply would leave requests without a working key. The input is from
# check_keys in preflight.sh. The output has the names of variables, and never their values.
def variables: map(capture("^(?<key>[^=]+)=(?<value>.+)")) | from_entries;
def key_names: [.. | objects | to_entries[] | select(.key | endswith("_env")).value | strings] | unique[];
def changes: .changes // [];

. as [$published, $old, $new, $edits, $before, $after]
| ($old | variables) as $old
| ($new | variables) as $new
# A difference that the old variables give too comes from a command, and a reload keeps it.
| (($edits | changes) + (($after | changes) - ($before | changes))) as $pending
| (
    $published | del(.notify) | key_names | select($old[.] and ($new[.] | not))
    | "\(.) is in use, but the new nodes would not have it. Check its name in .env. To retire a key, apply the edit of the file first, and delete the key afterwards."
  ), (
    $pending[] | select(.path | test("^providers[.].*_env$")) | select($old[.old | strings]) | .new | strings
    | if $new[.] | not then "the configuration file names \(.), but the new nodes would not have it. Check its name in .env."
      elif $direction == "upgrade" and ($old[.] | not) then "the configuration file names \(.), which the old nodes lack. Upgrade first, and edit the file afterwards."
      else empty end
  ), (
    $published.providers // {} | to_entries[] | "providers.\(.key)." as $provider
    | select(any($pending[].path; startswith($provider) and (ltrimstr($provider) | test("^(accounts[.].*[.])?(auth|upstream)([.]|$)"))))
    | .value | key_names | select($old[.] and $new[.] and $old[.] != $new[.])
    | "\(.) changes together with the header or host that it is sent to, so requests would fail until the end of the run.",
      "Undo both edits, add the new key as \(.)_PAID, and run make apply. Then name the plan and that variable in the",
      "configuration file, and run it again. See \"Move to a paid plan\" in docs/install/compose.md."
  )
