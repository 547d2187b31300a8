# An image of one Granary server. Build it from the project's folder: docker build -f silo-config/container/Dockerfile -t granary .
# The build has no git tags to derive the version from. Set it with --build-arg VERSION=0.1.0.
# For both architectures, use docker buildx build --platform linux/amd64,linux/arm64. The server is cross-compiled, so nothing is emulated.

# The console. Its files are the same on every platform.
FROM --platform=$BUILDPLATFORM node:26-slim AS console
WORKDIR /console
COPY src/Granary.Console .
RUN npm ci --no-audit --no-fund && npm run build

FROM --platform=$BUILDPLATFORM mcr.microsoft.com/dotnet/sdk:11.0 AS build
ARG BUILDARCH
ARG TARGETARCH
RUN case "$BUILDARCH:$TARGETARCH" in \
      amd64:amd64 | arm64:arm64) set -- gcc libc6-dev zlib1g-dev ;; \
      amd64:arm64) set -- gcc-aarch64-linux-gnu libc6-dev-arm64-cross ;; \
      arm64:amd64) set -- gcc-x86-64-linux-gnu libc6-dev-amd64-cross ;; \
      *) echo "Cannot build for $TARGETARCH on $BUILDARCH: use linux/amd64 or linux/arm64." >&2; exit 1 ;; \
    esac \
 && apt-get update && apt-get install -y --no-install-recommends "$@"
ARG VERSION
WORKDIR /source
COPY . .
COPY --from=console /console/dist src/Granary.Console/dist
RUN dotnet publish src/Granary.Server -c Release -p:Native=true --runtime "linux-$(echo "$TARGETARCH" | sed s/amd64/x64/)" \
      ${VERSION:+-p:Version=$VERSION} -o /granary \
 && rm /granary/granary.dbg \
 && mkdir /data

# The final image has no shell or package manager, and runs as a non-root user.
FROM mcr.microsoft.com/dotnet/runtime-deps:11.0-resolute-chiseled
COPY --from=build /granary /granary
COPY --from=build --chown=$APP_UID /data /data
USER $APP_UID
VOLUME /data
EXPOSE 2379
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s CMD ["/granary/granary", "status", "--endpoint", "localhost:2379"]
ENTRYPOINT ["/granary/granary"]
CMD ["--data-dir=/data", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"]
