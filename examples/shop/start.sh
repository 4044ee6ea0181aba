# Starts one of the three processes of the shop: sh examples/shop/start.sh oak
set -e
case $1 in
  oak) export PORT=3001 MPREG_PORT=7401 SHOP_ROLES=prices ;;
  elm) export PORT=3002 MPREG_PORT=7402 SHOP_ROLES=prices,stock ;;
  ash) export PORT=3003 MPREG_PORT=7403 SHOP_ROLES=stock ;;
  *) echo 'Name a process: oak, elm or ash.' >&2 && exit 2 ;;
esac
export MPREG_NAME=$1 MPREG_CLUSTER_ID=shop MPREG_DRAIN_SECONDS=20 MPREG_LOG_LEVEL=WARNING
export MPREG_COORDINATION_MEMBERS=ws://127.0.0.1:7401,ws://127.0.0.1:7402,ws://127.0.0.1:7403
export MPREG_PERSISTENCE_CONFIG__MODE=sqlite MPREG_PERSISTENCE_CONFIG__DATA_DIR=. SHOP_DATABASE=../shop.sqlite

# A real shop keeps these secret: the token of the nodes, and that of the dashboard.
export MPREG_PEER_AUTH_TOKEN=n-2026 MPREG_PEER_AUTH_TOKENS='{"fabric":"n-2026"}' MPREG_NODE_MONITORING_TOKEN=m-5d07

shop=$(cd "$(dirname "$0")" && pwd)
PATH=$shop/../../node_modules/.bin:$PATH
mkdir -p "shop-state/$1"
cd "shop-state/$1"
rolldown "$shop/page.js" --minify --file live.js >/dev/null
exec node "$shop/shop.ts"
