# One member of the cluster: PostgreSQL with its tools, and the agent beside it. The agent stops and starts the server for
# a file copy, so both live in one container.
ARG NODE_IMAGE=node:20-bookworm-slim
ARG POSTGRES_IMAGE=postgres:15-bookworm

FROM ${NODE_IMAGE} AS build
WORKDIR /slotkeeper
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json ./
COPY src ./src
COPY scripts ./scripts
RUN node scripts/bootstrap.js build && npm prune --omit=dev

FROM ${NODE_IMAGE} AS node

FROM ${POSTGRES_IMAGE}
COPY --from=node /usr/local/bin/node /usr/local/bin/node
COPY --from=build /slotkeeper/package.json /opt/slotkeeper/package.json
COPY --from=build /slotkeeper/node_modules /opt/slotkeeper/node_modules
COPY --from=build /slotkeeper/dist /opt/slotkeeper/dist
COPY compose/slotkeeper compose/member /usr/local/bin/
RUN chmod 755 /usr/local/bin/slotkeeper /usr/local/bin/member
EXPOSE 5432 8008
ENTRYPOINT ["member"]
