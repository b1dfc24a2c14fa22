# SPDX-License-Identifier: Apache-2.0
# The image of the backends and of the balancer in ../compose.yaml.
FROM debian:trixie-slim
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends \
    python3 python3-aiohttp python3-jinja2 haproxy && rm -rf /var/lib/apt/lists/*
COPY . /golinks
WORKDIR /golinks
USER www-data
EXPOSE 8080
