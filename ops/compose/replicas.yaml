# Three identical replicas and one PostgreSQL. docs/deploy/replicas.md says how to start them.
#
# The file .env beside this one has MPREG_IMAGE, POSTGRES_PASSWORD, CLIENT_TOKEN and MONITORING_TOKEN.
name: mpreg-replicas

services:
  node:
    image: ${MPREG_IMAGE:-mpreg}
    restart: unless-stopped
    deploy:
      replicas: 3
    depends_on:
      database:
        condition: service_healthy
    # Running handlers, the drain and the last calls get 30 seconds each, and 15 are a margin.
    stop_grace_period: 105s
    environment:
      MPREG_DATABASE_URL: postgres://mpreg:${POSTGRES_PASSWORD:?}@database/mpreg?sslmode=disable
      MPREG_PORT: '7400'
      MPREG_MONITORING_PORT: '7480'
      MPREG_DRAIN_SECONDS: '30'
      MPREG_AUTH_TOKENS: '{"programs":"${CLIENT_TOKEN:?}"}'
      # The node asks for the first of these, and commands in the container present the second.
      MPREG_NODE_MONITORING_TOKEN: ${MONITORING_TOKEN:?}
      MPREG_MONITORING_TOKEN: ${MONITORING_TOKEN:?}
    # Each replica gets two free ports of the host. `docker compose ps` shows them.
    ports: ['127.0.0.1::7400', '127.0.0.1::7480']

  database:
    image: docker.io/library/postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: mpreg
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?}
    healthcheck:
      # The temporary server of the first start listens only on its socket, so this asks over TCP.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=mpreg]
      interval: 2s
      retries: 30
    volumes: ['database:/var/lib/postgresql/data']

volumes:
  database:
