# Completion of srsx for bash: the binary supplies the candidates, or fails to ask for files.
# Clients choose the names of streams, so candidates are quoted and never expanded.
_srsx() {
  local line="${COMP_LINE-${COMP_WORDS[*]}}" words found word
  # COMP_WORDS would split an address at its colons. The dot keeps an empty last word.
  IFS=$' \t' read -a words <<<"${line:0:${COMP_POINT-${#line}}}."
  local last=$((${#words[@]} - 1))
  local cur="${words[last]%.}" before=("${words[@]:1:last-1}")
  COMPREPLY=()
  if ! found=$("${words[0]/#\~/$HOME}" __complete -- "${before[@]//[\"\']/}" "$cur" 2>/dev/null); then
    compopt -o default 2>/dev/null
    return 0
  fi
  local kept="${cur%"${cur##*[:=]}"}" # bash replaces only what follows the last : or =
  while IFS= read -r word; do
    [[ -n "$word" ]] || continue
    word="${word#"$kept"}"
    [[ -z "$word" ]] || printf -v word %q "$word"
    COMPREPLY+=("$word")
  done <<<"$found"
}
complete -F _srsx srsx
