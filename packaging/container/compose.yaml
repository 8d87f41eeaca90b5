# Muster's coordinator with PostgreSQL, and Caddy for TLS. Requires Compose 2.23.1; see docs/guides/operating/install.md.
name: muster

services:
  coordinator:
    image: localhost/muster-coordinator:0.6.0-dev
    pull_policy: never
    restart: unless-stopped
    environment:
      DATABASE_URL: postgres://muster@postgres/muster
      PGPASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    configs:
      - source: coordinator
        target: /etc/muster/coordinator.ini
    volumes:
      - mesh-key:/var/lib/muster-data
    ports:
      - "4001:4001"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
    depends_on:
      postgres:
        condition: service_healthy

  postgres:
    image: docker.io/library/postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_USER: muster
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    volumes:
      - database:/var/lib/postgresql/data
    healthcheck:
      # Over TCP, because the temporary server of the first start listens only on its socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=muster]
      interval: 5s
      retries: 24

  caddy:
    image: docker.io/library/caddy:2
    restart: unless-stopped
    configs:
      - source: caddy
        target: /etc/caddy/Caddyfile
    volumes:
      - certificates:/data
    ports:
      - "80:80"
      - "443:443"

configs:
  coordinator:
    content: |
      listen = 0.0.0.0:8080
      public-url = https://${MUSTER_DOMAIN:?set it in .env}
      ; Port 8080 is not published, and Caddy replaces the X-Forwarded-For of its clients.
      trusted-proxies = 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16
      dist-dir = /usr/share/muster-coordinator/releases
      mesh-key-file = /var/lib/muster-data/mesh.key
      mesh-announce = /dns4/${MUSTER_DOMAIN}/tcp/4001
  caddy:
    content: |
      ${MUSTER_DOMAIN}
      reverse_proxy coordinator:8080

volumes:
  certificates:
  database:
  mesh-key:
