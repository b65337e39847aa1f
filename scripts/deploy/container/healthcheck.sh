#!/bin/bash
# Succeeds if the server responds on its monitoring port, which is read from the arguments or else the configuration
# file. A server without a monitoring port counts as healthy, because the container exits when the server does.

# Normalizes the arguments: one per line, with a single dash and without "=".
arguments=$(tr '\0' '\n' </proc/1/cmdline | sed -E 's/^--?([a-z_]+)=/-\1\n/; s/^--/-/')
value_of() {
  grep -xEA1 -e "-($1)" <<<"$arguments" | tail -n 1
}

address=$(value_of 'm|http_port')
file=$(value_of 'c|config')
file=${file:-$(value_of 'sc|stan_config')}
if [ -z "$address" ] && [ -f "$file" ]; then
  address=$(sed -nE 's/^[[:space:]]*(http|http_port|monitor_port)[[:space:]:=]+"?([^", ]+).*/\2/ip' "$file" | tail -n 1)
fi
[ -n "$address" ] || exit 0
host=${address%"${address##*:}"}
host=${host%:}
case $host in '' | 0.0.0.0 | '[::]') host=127.0.0.1 ;; esac

exec 3<>"/dev/tcp/$host/${address##*:}" || exit 1
printf 'GET /streaming/serverz HTTP/1.0\r\nHost: %s\r\n\r\n' "$host" >&3
read -r _ status _ <&3
[ "$status" = 200 ]
