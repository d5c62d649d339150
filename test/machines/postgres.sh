#!/usr/bin/env bash
# In a private machine: runs pg_ctl with these arguments for the server postgres://postgres:secret@ANY-ADDRESS:5432.
set -euo pipefail
programs=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -n 1) data=/var/lib/postgres
as_owner() { (cd / && setpriv --reuid=postgres --regid=postgres --clear-groups "$@"); }
if [ ! -d $data ]; then
  install -d -o postgres $data && echo secret >/tmp/password
  as_owner "$programs/initdb" --no-sync --auth=scram-sha-256 --pwfile=/tmp/password $data >/dev/null
  printf '%s\n' "listen_addresses = '*'" "max_prepared_transactions = 1024" "unix_socket_directories = ''" >>$data/postgresql.conf
  echo "host all all all scram-sha-256" >>$data/pg_hba.conf
fi
as_owner "$programs/pg_ctl" --silent --timeout=300 --pgdata=$data --log=$data/log "$@"
