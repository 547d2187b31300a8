# An image of one Granary server. Build it from the project's folder: docker build -f silo-config/container/Dockerfile -t granary .
# The build has no git tags to derive the version from. Set it with --build-arg VERSION=0.1.0.

# The console. Its files are the same on every platform.
FROM node:22-slim AS console
WORKDIR /console
COPY src/Granary.Console .
RUN npm ci --no-audit --no-fund && npm run build

FROM mcr.microsoft.com/dotnet/sdk:10.0 AS build
ARG VERSION
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev zlib1g-dev
WORKDIR /source
COPY . .
COPY --from=console /console/dist src/Granary.Console/dist
RUN dotnet publish src/Granary.Server -c Release -p:Native=true ${VERSION:+-p:Version=$VERSION} -o /granary \
 && rm /granary/granary.dbg \
 && mkdir /data

# The final image has no shell or package manager, and runs as a non-root user.
FROM mcr.microsoft.com/dotnet/runtime-deps:10.0-noble-chiseled
COPY --from=build /granary /granary
COPY --from=build --chown=$APP_UID /data /data
USER $APP_UID
VOLUME /data
EXPOSE 2379
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s CMD ["/granary/granary", "status", "--endpoint", "localhost:2379"]
ENTRYPOINT ["/granary/granary"]
CMD ["--data-dir=/data", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"]
