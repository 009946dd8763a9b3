# An image of Ordeal. Build it in a folder that has Ordeal's Debian package, and run it with `ordeal-container`:
#
#     docker build --tag localhost/ordeal .
#
# BASE can be any image that is derived from Debian or Ubuntu, such as the one in which your tests run.
ARG BASE=docker.io/library/debian:bookworm-slim

FROM $BASE AS package
USER root
COPY ordeal_*.deb /packages/
RUN dpkg-deb --extract "$(ls -v /packages/*_"$(dpkg --print-architecture)".deb | tail -n 1)" /unpacked

FROM $BASE
USER root
ARG PACKAGES="ca-certificates curl iptables python3 skopeo tini"
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $PACKAGES && \
    rm -rf /var/lib/apt/lists/*
COPY --from=package /unpacked/usr /usr
# Any user can write there.
ENV HOME=/var/lib/ordeal
RUN install -d -m 1777 $HOME && ordeal --version
WORKDIR $HOME
ENTRYPOINT ["tini", "--", "ordeal"]
