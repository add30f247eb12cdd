# The course replica and its tools, without the server. docs/installing.md shows how to build and run this.
FROM docker.io/library/debian:13-slim AS toolchain
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/build.sh scripts/toolchain /tmp/
RUN . /tmp/build.sh && ensure_packages ca-certificates patchelf && /tmp/toolchain /usr/local

# For .devcontainer. The scripts install any further packages with sudo.
FROM toolchain AS dev
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends ccache git sudo \
  && useradd --create-home --shell /bin/bash troupe \
  && echo 'troupe ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/troupe
USER troupe

FROM toolchain AS build
COPY . /troupe
RUN /troupe/scripts/run --version \
  && cmake --install /troupe/build/release --component troupe --strip --prefix /staged \
  && /troupe/scripts/packaging/bundle-runtime /staged

FROM docker.io/library/debian:13-slim
RUN apt-get update -qq \
  && apt-get install -y -qq --no-install-recommends libcaf-core0.17t64 libedit2 libfmt10 libisal2 \
    make python3 python-is-python3 tini \
  && rm -r /var/lib/apt/lists/* \
  && install --directory --owner nobody --group nogroup /work
COPY --from=build /staged/ /usr/local/
COPY scripts/packaging/container-entry /usr/local/bin/
WORKDIR /work
EXPOSE 3700
ENTRYPOINT ["tini", "--", "container-entry"]
