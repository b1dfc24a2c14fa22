#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Prints the given files of src/web as C: the table web_files of src/api/web/web_console.h. Each file is there plain and in gzip.
set -eu
array() {
    echo "static const uint8_t $1[] = {"
    od -An -v -tu1 | sed 's/[0-9][0-9]*/&,/g'
    echo "};"
}
echo '#include "api/web/web_console.h"'
count=0
rows=""
for file in "$@"; do
    count=$((count + 1))
    array "plain_$count" <"$file"
    gzip -9n <"$file" | array "gzip_$count"
    tag=$(sha256sum <"$file" | cut -c1-16)
    rows="$rows{\"${file#src/web/}\", \"W/\\\"$tag\\\"\", {plain_$count, sizeof plain_$count}, {gzip_$count, sizeof gzip_$count}},
"
done
printf 'const struct web_file web_files[] = {\n%s};\nconst size_t web_file_count = %d;\n' "$rows" "$count"
