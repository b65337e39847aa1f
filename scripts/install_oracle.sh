#!/usr/bin/env bash
# Builds the nats-server that the differential test compares with, unless it is cached, and prints its path. Needs Go.
# Usage: export NATS_ORACLE=$(scripts/install_oracle.sh)
set -euo pipefail
version=$(sed -n 's/^export const ORACLE_VERSION = "\(.*\)";$/\1/p' "$(dirname "$0")/../tests/differential/servers.ts")
folder=${XDG_CACHE_HOME:-$HOME/.cache}/nats-streaming-deno/nats-server-$version
[ -x "$folder/nats-server" ] || GOBIN=$folder go install "github.com/nats-io/nats-server/v2@v$version" >&2
echo "$folder/nats-server"
