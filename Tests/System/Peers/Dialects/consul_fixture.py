"""The conftest.py of consul_suite.sh: a new `apus server` for each of py-consul's tests."""
import os
import subprocess
import time
from types import SimpleNamespace

import pytest
import requests

PORT = 8500
UNSUPPORTED = {
    "script checks": ["agent_checks"],
    "the service mesh": ["agent_service_register_kind_proxy_locality", "agent_service_connect", "catalog_gateway_services"],
    "peering": ["health_service_peer", "catalog_service_peer_unknown"],
    "ACLs": ["agent_token_permission_denied", "agent_token_set"],
    "operating the agent": ["agent_reload", "agent_metrics", "agent_monitor_rejects_invalid_loglevel", "agent_leave"],
}


def pytest_collection_modifyitems(items):
    """These must fail, and with the server's refusal."""
    refusal = pytest.RaisesExc(Exception, match="is not supported by Apus")
    for item in items:
        for feature, names in UNSUPPORTED.items():
            if item.name.removeprefix("test_") in names:
                item.add_marker(pytest.mark.xfail(reason=feature, raises=refusal, strict=True))


def is_ready():
    try:
        return "consul" in requests.get(f"http://127.0.0.1:{PORT}/v1/catalog/services", timeout=60).json()
    except requests.RequestException:
        return False


@pytest.fixture
def consul_instance(tmp_path):
    with subprocess.Popen([os.environ["APUS"], "server", "--data-dir", tmp_path / "data", "--dialects", str(PORT), "--open-dialects"]) as server:
        try:
            end = time.monotonic() + 120
            while not is_ready():
                assert server.poll() is None and time.monotonic() < end, "apus server did not start"
                time.sleep(0.05)
            yield SimpleNamespace(port=PORT, version="1.20.0")
        finally:
            server.kill()


@pytest.fixture
def acl_consul_instance(consul_instance):
    return consul_instance, "token"


@pytest.fixture
def consul_port(consul_instance):
    return consul_instance.port, consul_instance.version
