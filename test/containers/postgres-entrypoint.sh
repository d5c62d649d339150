#!/bin/sh
# What the Compose files need of the image postgres:18: a password, and first scripts that run before TCP is served.
set -eu
if [ ! -d "$PGDATA" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb --encoding=UTF8 --pwfile=/tmp/password
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  pg_ctl --options="-c listen_addresses=" start
  for script in /docker-entrypoint-initdb.d/*.sql; do psql --set=ON_ERROR_STOP=1 --file="$script"; done
  pg_ctl stop
fi
exec "$@"
