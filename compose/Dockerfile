# One member of the cluster: PostgreSQL and its agent. The agent starts and stops the server, so both are in one container.
ARG NODE_IMAGE=node:26-bookworm-slim
ARG POSTGRES_IMAGE=postgres:18-bookworm

FROM ${NODE_IMAGE} AS build
WORKDIR /slotkeeper
COPY package.json package-lock.json .npmrc tsconfig.json tsconfig.build.json ./
COPY src ./src
COPY scripts ./scripts
# The build installs the development dependencies, which the second step replaces.
RUN npm run build && npm ci --omit=dev --ignore-scripts
# Node.js needs this library from version 25 on, and PostgreSQL's image may lack it.
RUN mkdir /libraries && for file in /usr/lib/libatomic.so.1 /usr/lib/*/libatomic.so.1; do [ ! -e "$file" ] || cp -L "$file" /libraries; done

FROM ${POSTGRES_IMAGE}
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /libraries /usr/lib/
COPY --from=build /slotkeeper/package.json /opt/slotkeeper/package.json
COPY --from=build /slotkeeper/node_modules /opt/slotkeeper/node_modules
COPY --from=build /slotkeeper/dist /opt/slotkeeper/dist
COPY compose/slotkeeper compose/member compose/client compose/consumer /usr/local/bin/
RUN cd /usr/local/bin && chmod 755 slotkeeper member client consumer
ENV PATRONICTL_CONFIG_FILE=/etc/slotkeeper.yml
EXPOSE 5432 8008
ENTRYPOINT ["member"]
