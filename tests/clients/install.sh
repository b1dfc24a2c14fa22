#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: install.sh FOLDER
# Fetches the libraries of the programs in docs/clients.md, because the test has no network. It does nothing if FOLDER has
# the libraries that this script names.
set -eu
script=$(realpath "$0")
mkdir -p "$1"
cd "$1"
if cmp -s "$script" installed; then
    exit 0
fi

echo "  NPM  undici"
npm install --silent --prefix . undici@8.14.1

echo "  PIP  requests"
python3.15 -m venv python
python/bin/pip install --quiet requests==2.34.2

echo "  GO   clientv3"
printf 'module hello\ngo 1.27\n' >go.mod
go get go.etcd.io/etcd/client/v3@v3.7.5
go build go.etcd.io/etcd/client/v3

echo "  MVN  jetcd"
cat >pom.xml <<END
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>hello</groupId>
  <artifactId>hello</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>io.etcd</groupId><artifactId>jetcd-core</artifactId><version>0.8.7</version></dependency>
  </dependencies>
</project>
END
rm -rf jars
mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=jars

cp "$script" installed
