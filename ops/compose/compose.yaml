# Three nodes of one cluster on one machine. docs/reference/deployment.md says how to start and upgrade them.
#
# The file .env beside this one has MPREG_IMAGE and the tokens: CLIENT_TOKEN, NODE_TOKEN, MONITORING_TOKEN.
name: mpreg

x-node: &node
  image: ${MPREG_IMAGE:-mpreg}
  restart: unless-stopped
  # Longer than MPREG_DRAIN_SECONDS plus the 30 s that a node's last call may take.
  stop_grace_period: 75s
  environment: &environment
    MPREG_CLUSTER_ID: shop
    MPREG_PEERS: ws://oak:7400,ws://elm:7400,ws://ash:7400
    MPREG_ENABLE_DEFAULT_QUEUE: 'true'
    MPREG_AUTH_TOKENS: '{"programs":"${CLIENT_TOKEN:?}"}'
    MPREG_PEER_AUTH_TOKENS: '{"nodes":"${NODE_TOKEN:?}"}'
    MPREG_PEER_AUTH_TOKEN: ${NODE_TOKEN:?}
    # What nodes ask for, and what commands in the container show.
    MPREG_NODE_MONITORING_TOKEN: ${MONITORING_TOKEN:?}
    MPREG_MONITORING_TOKEN: ${MONITORING_TOKEN:?}
    MPREG_DRAIN_SECONDS: '30'
    # For queues that all nodes share, which take messages while one of them restarts. Empty: each node keeps its own on its volume.
    MPREG_PERSISTENCE_CONFIG__POSTGRES_URL: ${POSTGRES_URL:-}

services:
  oak:
    <<: *node
    hostname: oak
    environment:
      <<: *environment
      MPREG_NAME: oak
      MPREG_ADVERTISED_URLS: ws://oak:7400
    volumes: ['oak:/var/lib/mpreg']
    ports: ['127.0.0.1:7401:7400', '127.0.0.1:7481:7480']
  elm:
    <<: *node
    hostname: elm
    environment:
      <<: *environment
      MPREG_NAME: elm
      MPREG_ADVERTISED_URLS: ws://elm:7400
    volumes: ['elm:/var/lib/mpreg']
    ports: ['127.0.0.1:7402:7400', '127.0.0.1:7482:7480']
  ash:
    <<: *node
    hostname: ash
    environment:
      <<: *environment
      MPREG_NAME: ash
      MPREG_ADVERTISED_URLS: ws://ash:7400
    volumes: ['ash:/var/lib/mpreg']
    ports: ['127.0.0.1:7403:7400', '127.0.0.1:7483:7480']

volumes:
  oak:
  elm:
  ash:
