#!/usr/bin/env bash
# Prepares a folder in which tests/interop/official_jetstream_test.ts runs the tests of nats.js, and prints its path.
#   export NATS_JS_TESTS=$(scripts/prepare_nats_js_tests.sh <clone of nats-io/nats.js> <clone of denoland/std> <folder>)
# The tests' dependencies come from the two clones and from npm, so that JSR need not be reachable.
set -euo pipefail
[ $# = 3 ] || { sed -n '3s/^# */usage: /p' "$0" >&2; exit 2; }
mkdir -p "$3"/{nats.js,std,bin}
folder=$(cd "$3" && pwd)

git -C "$1" archive HEAD core transport-deno jetstream kv obj nst | tar -x -C "$folder/nats.js"
git -C "$2" archive HEAD assert bytes fmt internal io | tar -x -C "$folder/std"
# These files would map the imports to JSR again.
rm -f "$folder"/{nats.js,std}/*/{deno,package}.json
# Two tests connect to hosts on the internet.
perl -pi -e 's/^Deno\.test(?=\("(jsmsg - acks|objectstore - hashtests)")/Deno.test.ignore/' "$folder"/nats.js/*/tests/*_test.ts

{
  echo '{ "imports": {'
  for part in jetstream kv obj core:nats-core transport-deno; do
    echo "\"@nats-io/${part#*:}\": \"./nats.js/${part%:*}/src/mod.ts\","
    echo "\"@nats-io/${part#*:}/internal\": \"./nats.js/${part%:*}/src/internal_mod.ts\","
  done
  for file in "$folder"/std/*/*.ts; do
    file=${file#"$folder/std/"}
    name=${file%.ts}
    name=${name%/mod}
    echo "\"@std/${name//_/-}\": \"./std/$file\","
  done
  echo '"nst": "./nats.js/jetstream/tests/nst.ts", "js-sha256": "npm:js-sha256@0.11", "@nats-io/jwt": "npm:@nats-io/jwt",'
  echo '"@nats-io/nkeys": "npm:@nats-io/nkeys@2", "@nats-io/nuid": "npm:@nats-io/nuid@3" } }'
} >"$folder/import_map.json"

cat >"$folder/bin/nats-server" <<'END'
#!/bin/sh
# The tests look for the ports file under nats-server's name.
ln -sf "nats-streaming-server_$$.ports" "${TMPDIR:-/tmp}/nats-server_$$.ports"
exec deno run -A --config "$SOURCES/deno.json" "$SOURCES/cli.ts" "$@"
END
chmod +x "$folder/bin/nats-server"
echo "$folder"
