# The image `order-ingestion` runs any of our processes: the command says which one. Your project builds its own image on top of it,
# as `demonstration` does. Build it from a clone, or from the installed package:
#   docker build -t order-ingestion:2.0.0 node_modules/order-ingestion

FROM node:24.21.0-slim AS base
WORKDIR /app
ENV NODE_ENV=production
ENV NPM_CONFIG_AUDIT=false NPM_CONFIG_FUND=false NPM_CONFIG_UPDATE_NOTIFIER=false

FROM base AS packages
WORKDIR /build/package
# Only a clone has a lock file.
COPY package.json package-lock.json* .npmrc* ./
# None of these packages needs its install script. The optional ones are for development.
RUN --mount=type=cache,target=/root/.npm \
  npm install --omit=dev --omit=optional --workspaces=false --ignore-scripts

FROM packages AS build
# The compiler builds a clone. It also loads a config that Node cannot run, such as one with enums.
RUN --mount=type=cache,target=/root/.npm \
  npm install --prefix /build --ignore-scripts "esbuild@$(node -p 'const p = require("./package.json"); (p.optionalDependencies ?? p.suggestedDependencies).esbuild')"
COPY . .
# The published package contains `dist`. A clone has to be built.
RUN [ -e dist ] || node --input-type=module -e 'await (await import("/build/package/build/build.ts")).buildPrograms()'

FROM base AS order-ingestion
ARG VERSION=2.0.0
LABEL org.opencontainers.image.title="order-ingestion" \
      org.opencontainers.image.description="Runs background jobs on PostgreSQL, processes messages from RabbitMQ, and copies tables, with bounded retries and a dashboard for dead letters." \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.licenses="MIT"
COPY --link --from=packages /build/package/node_modules ./node_modules
COPY --from=build /build/node_modules ./node_modules/order-ingestion/node_modules
# Under umask 077, only the owner can read the files of a clone. So --chmod makes them readable. Files and folders get the same mode,
# because symbolic modes (a+rX) need Docker Engine 28.
COPY --from=build --chmod=755 /build/package/package.json ./node_modules/order-ingestion/package.json
COPY --from=build --chmod=755 /build/package/dist ./node_modules/order-ingestion/dist
# The folders are mount points of volumes. A new volume takes over the owner and mode of the folder. They have to be empty, and so
# does /tmp: Docker copies their files into a new volume, which can fail if it creates two containers with that volume at once.
RUN ln -s ../order-ingestion/dist/cli.js node_modules/.bin/order-ingestion && \
  echo "{ \"private\": true, \"type\": \"module\", \"dependencies\": { \"order-ingestion\": \"$VERSION\" } }" >package.json && \
  install -d -m 700 -o node -g node /var/lib/order-ingestion/desk /var/lib/order-ingestion/payments && \
  find /tmp -mindepth 1 -delete
ENV PATH=/app/node_modules/.bin:$PATH
# The unprivileged user of the node image. The files above belong to root, so that a process cannot modify its own program.
USER node
# Listens on all addresses of the container. Docker decides which ports are published.
ENV HTTP_HOST=0.0.0.0
# WEB_HTTP_PORT keeps its default of 8000. A value here would override the one in a config's `settings`.
ENV HTTP_PORT=8001 CONSUMER_HTTP_PORT=8003 KAFKA_RELAY_HTTP_PORT=8005
ENV DESK_SECRETS_FOLDER=/var/lib/order-ingestion/desk
# As without Docker: a larger young generation uses more memory and brings no benefit.
ENV NODE_OPTIONS="--max-semi-space-size=16 --enable-source-maps"
# A container runs one process, which listens on one of these ports. Each check starts a Node process, so checks are frequent only while
# a container starts. A source with a stopped table counts as healthy, because a restart would not help and its other tables are published.
HEALTHCHECK --interval=15s --timeout=10s --start-period=60s --start-interval=1s --retries=3 \
  CMD ["node", "-e", "const env = { WEB_HTTP_PORT: 8000, ...process.env }; Promise.any(Object.keys(env).filter((name) => name.endsWith('HTTP_PORT')).map(async (name) => { const ask = async (query) => (await fetch(`http://127.0.0.1:${env[name]}/health/ready${query}`)).ok; if (!(await ask('')) && !(name === 'HTTP_PORT' && (await ask('?partly=true')))) throw new Error(); })).catch(() => process.exit(1))"]
ENTRYPOINT ["order-ingestion"]

# The packages of the demonstration's invoices.
FROM base AS invoice-packages
COPY package.json package-lock.json* .npmrc* ./
COPY demo/kinds/purchase/invoice/package.json ./demo/kinds/purchase/invoice/
RUN --mount=type=cache,target=/root/.npm \
  npm ci --workspace=demo/kinds/purchase/invoice --omit=dev --omit=optional --ignore-scripts

FROM order-ingestion AS demonstration
COPY --link --from=invoice-packages /app/node_modules ./node_modules
COPY --chmod=755 ingestion.config.ts ./
COPY --chmod=755 demo ./demo

# What `docker build` builds by default.
FROM order-ingestion
