# docker build --tag apus --build-arg APUS_COMMIT=$(git rev-parse --short HEAD) .
# With --build-arg ARCHIVE=dist, it takes what `make package` made, and compiles nothing.
ARG SWIFT_IMAGE=docker.io/library/swift:6.3-bookworm
ARG BASE_IMAGE=docker.io/library/debian:bookworm-slim
ARG ARCHIVE=source

FROM ${SWIFT_IMAGE} AS source
WORKDIR /src
COPY scripts/prepare scripts/
RUN scripts/prepare package
COPY . .
ARG APUS_COMMIT=unknown
RUN APUS_COMPRESSION=1 scripts/package && rm -rf .build

FROM ${BASE_IMAGE} AS dist
COPY dist/*.tar.gz /src/dist/

FROM ${ARCHIVE} AS unpacked
RUN mkdir /apus && tar -xzf /src/dist/*.tar.gz --strip-components=1 -C /apus

FROM ${BASE_IMAGE} AS system
# A new volume takes its owner from the directory that it is mounted on.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libpq5 libsqlite3-0 tzdata \
    && apt-get clean && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 65532 apus \
    && useradd --no-log-init --uid 65532 --gid 65532 --home-dir /var/lib/apus --shell /usr/sbin/nologin apus \
    && install -d -o 65532 -g 65532 /var/lib/apus /var/lib/apus-keys
# Remove the tools for installing, logging in and administration. The list of packages stays, for scanners.
RUN cd /usr && rm -rf bin/apt* bin/dpkg* bin/gpgv bin/localedef bin/openssl bin/perl* bin/*bash sbin/* lib/apt \
    lib/*/gconv lib/*/libapt* lib/*/libdb-* lib/*/libext2fs* lib/*/libsemanage* lib/*/libsepol* lib/*/perl* lib/*/security \
    share/bash-completion share/doc/*/changelog* share/locale share/man share/perl* share/zoneinfo/right \
    /var/cache/* /var/lib/dpkg/info /var/log/* \
    && find bin -type f -perm /6000 -delete

# A new first layer, so that what was deleted is not shipped.
FROM scratch AS apus
COPY --from=system / /
COPY --from=unpacked /apus/bin/ /usr/bin/
COPY --from=unpacked /apus/share/doc/apus/ /usr/share/doc/apus/
USER 65532:65532
WORKDIR /var/lib/apus
VOLUME /var/lib/apus
ENV PATH=/usr/bin:/bin APUS_HOST=0.0.0.0 APUS_DATA=/var/lib/apus/shop
EXPOSE 8080 2379 2380
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s CMD ["shop", "health"]
CMD ["shop", "run"]
