# Starts three replicas behind one port. With DATABASE_URL they use PostgreSQL, and otherwise SQLite.
set -e
export MPREG_NAME=assistant MPREG_HOST=127.0.0.1 MPREG_LOG_LEVEL=WARNING
# A real service keeps these secret: the key that signs logins, and the token of the dashboard.
export LOGIN_SECRET=an-example-key-of-at-least-32-bytes MPREG_NODE_MONITORING_TOKEN=m-5d07

here=$(cd "$(dirname "$0")" && pwd)
PATH=$here/../../node_modules/.bin:$here/../../bin:$PATH
mkdir -p assistant-state/public
cd assistant-state
cp "$here/web/index.html" public
rolldown "$here/web/app.tsx" --platform browser --minify --file public/app.js >/dev/null
exec mpreg run "$here/server.ts" --processes 3
