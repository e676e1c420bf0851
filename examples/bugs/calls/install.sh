# Installs the libraries into ./libs, and creates PostgreSQL's template. Usage, as an ordinary user: sh calls/install.sh
set -eu
for version in 5.3.7 5.4.2; do
    python3 -m pip install --target "libs/kombu-$version" celery==5.4.0 "kombu==$version" redis==5.0.8
done
for version in 3.1.1 3.1.2; do
    python3 -m pip install --target "libs/psycopg-pool-$version" psycopg==3.1.4 "psycopg-pool==$version"
done
python3 -m pip install --target libs/current asyncpg==0.32.0 dramatiq==2.2.1 psycopg==3.3.11 psycopg-pool==3.3.4 \
    python-redis-lock==4.0.1 redis==8.2.1 rq==3.1.0
cd calls
[ -d postgres-template ] || sh ../current/postgres.sh template
