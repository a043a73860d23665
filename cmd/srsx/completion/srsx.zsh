#compdef srsx
# Completion of srsx for zsh: the binary supplies the candidates, or fails to ask for files.
_srsx() {
  local found
  if found=$(${~words[1]} __complete -- "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null); then
    compadd -- ${(f)found}
  else
    _files
  fi
}
if [ "$funcstack[1]" = "_srsx" ]; then
  _srsx # autoloaded from fpath
else
  compdef _srsx srsx
fi
