#!/bin/sh
# Copies the manual from FROM/docs to TO/docs, replacing an older copy.
#
#   manual.sh FROM TO
#
# A package has no source code, so each link that leaves the manual becomes a plain path.
# The comments for the tests are removed.
set -eu
umask 022
from=${1:?FROM} to=${2:?TO}

rm -rf "$to/docs.new"

# Files are chosen by type, because a checkout may hold the key and the token of the Compose example.
(cd "$from" && find docs -type f ! -path 'docs/deploy/package/*') |
    grep -E '(\.(md|png|svg|sh|conf|nft|ya?ml|json|service|tpl|1)|/Dockerfile)$' |
    while read -r file; do
        copy=$to/docs.new/${file#docs/}
        mkdir -p "${copy%/*}"

        case $file in
        *.md)
            up=$(echo "${file%/*}/" | sed 's|[^/]*/|[.][.]/|g')
            sed -E -e '/^ *<!--.*-->$/d; s/ <!--.*-->//' \
                -e "s|\[([^]]*)\]\($up([^)]*)\)|\1 (\`\2\` in the source)|g" "$from/$file" >"$copy"
            ;;
        *) cat "$from/$file" >"$copy" ;;
        esac
        [ ! -x "$from/$file" ] || chmod 755 "$copy"
    done

rm -rf "$to/docs"
mv "$to/docs.new" "$to/docs"
