#!/bin/sh
# Runs the tests of py-consul's source distribution against `apus server`, with consul_fixture.py instead of Docker.
# Usage: consul_suite.sh PATH_OF_APUS [pytest's options]. Needs root: the tests name port 8500, so they get their own network.
set -eu
version=1.8.0
APUS=$(realpath "$1")
shift
packages=${XDG_CACHE_HOME:-$HOME/.cache}/apus/python/consul-suite
source=$packages/py_consul-$version.tar.gz
if [ ! -f "$source" ]; then
    python3 -m pip install -q --upgrade --target "$packages" aiohttp==3.14.5 pytest==9.2.0 pytest_asyncio==1.5.0 requests==2.34.2
    python3 -m pip download -q --no-deps --no-binary py-consul --dest "$packages" "py-consul==$version"
fi

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
tar -xf "$source" -C "$folder" --strip-components 1
cp "$(dirname "$0")/consul_fixture.py" "$folder/conftest.py"
cd "$folder"
for api in agent catalog health kv session status txn; do set -- "$@" "tests/api/test_$api.py"; done
export APUS PYTHONPATH="$packages" no_proxy='*'
unshare --net sh -c 'ip link set lo up && exec python3 -m pytest -q -o addopts= "$@" tests/test_aio.py' - "$@"
