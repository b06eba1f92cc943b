# The demo as an image; yours differs in the name of the program:
#   cargo build --release -p demo -p session-admin --no-default-features --features session-admin/command
#   docker build --file docs/containers/Dockerfile --tag shop target/release
# The image's C library must be as new as that of the machine on which the programs were built.
ARG BASE=debian:stable-slim
FROM ${BASE}
# TLS to a hosted store needs ca-certificates, which Debian's and Ubuntu's images lack. To add it:
# RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
COPY demo /usr/local/bin/shop
# For people on call: docker compose exec one sessions --store app:/tmp/shop.sock list
COPY sessions /usr/local/bin/
USER 1000:1000
# In this form the program gets SIGTERM itself, and not a shell that ignores it.
ENTRYPOINT ["/usr/local/bin/shop"]
