# Completion of srsx for fish: the binary supplies the candidates, or fails to ask for files.
function __srsx_complete
    set -l words (commandline -opc)
    set -l cur (commandline -ct | string unescape)
    command srsx __complete -- $words[2..-1] "$cur" 2>/dev/null
    or __fish_complete_path "$cur"
end
complete -c srsx -f -a '(__srsx_complete)'
