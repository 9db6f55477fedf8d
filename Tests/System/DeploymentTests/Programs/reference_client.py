"""Holds api_server.py, and the requests that Apus has made to it, to Kubernetes' own client.

usage: reference_client.py FOLDER, which has kubeconfig and requests
"""

import json
import sys
import time

from kubernetes import client, config

FOLDER = sys.argv[1]
api = config.new_client_from_config(f"{FOLDER}/kubeconfig")
apps, core = client.AppsV1Api(api), client.CoreV1Api(api)


def requests():
    with open(f"{FOLDER}/requests") as file:
        return [json.loads(line) for line in file]


def fields(value, path=""):
    """The path of every value, with its type."""
    if isinstance(value, dict):
        return {field for name, member in value.items() for field in fields(member, f"{path}.{name}")}
    if isinstance(value, list):
        return {field for member in value for field in fields(member, path + "[]")}
    return {(path, type(value).__name__)}


def check_known(sent, model):
    """The client's models drop what the API does not have."""
    parsed = api.deserialize(json.dumps(sent), model, "application/json")
    unknown = fields(sent) - fields(api.sanitize_for_serialization(parsed))
    assert not unknown, f"{model} has no {unknown}"


def refused(code, reason, call, *arguments):
    try:
        call(*arguments)
    except client.ApiException as error:
        check_known(json.loads(error.body), "V1Status")
        assert (error.status, json.loads(error.body)["reason"]) == (code, reason), error
    else:
        raise AssertionError(f"{call.__name__} was not refused")


def web_pods(count, but=()):
    for _ in range(1200):
        pods = [pod for pod in core.list_namespaced_pod("shop").items if pod.metadata.name.startswith("web-")]
        if len(pods) == count and all(pod.status.phase == "Running" and pod.metadata.name not in but for pod in pods):
            return [pod.metadata.name for pod in pods]
        time.sleep(0.05)
    raise AssertionError(f"web never had {count} pods")


def shape(request):
    method, path, content_type, _ = request
    return method, tuple("NAME" if word.startswith("web") else word for word in path.split("?")[0].split("/")), content_type


ours = requests()
for method, _, _, body in ours:
    if method == "PATCH":
        whole = {"selector": {}, "template": {}, **body["spec"]}
        check_known({**body, "spec": whole}, "V1Deployment")
    else:
        check_known(body, {"PUT": "V1Scale", "POST": "V1Eviction", "DELETE": "V1DeleteOptions"}[method])

for call, model in [(apps.list_namespaced_deployment, "V1DeploymentList"), (apps.list_namespaced_replica_set, "V1ReplicaSetList"),
                    (core.list_namespaced_pod, "V1PodList")]:
    check_known(json.loads(call("shop", _preload_content=False).data), model)
first = core.list_namespaced_pod("shop", limit=2)
second = core.list_namespaced_pod("shop", limit=2, _continue=first.metadata._continue)
assert first.items[-1].metadata.name < second.items[0].metadata.name

scale = apps.read_namespaced_deployment_scale("web", "shop")
scale.spec.replicas = 3
assert apps.replace_namespaced_deployment_scale("web", "shop", scale).spec.replicas == 3
refused(409, "Conflict", apps.replace_namespaced_deployment_scale, "web", "shop", scale)
refused(404, "NotFound", apps.read_namespaced_deployment, "nobody", "shop")
refused(403, "Forbidden", core.list_namespaced_pod, "kube-system")
before = web_pods(3)
restart = {"spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "2020-01-01T00:00:00Z"}}}}}
apps.patch_namespaced_deployment("web", "shop", restart, _content_type="application/merge-patch+json")
evicted, deleted, _ = web_pods(3, but=before)
eviction = client.V1Eviction(api_version="policy/v1", kind="Eviction", metadata=client.V1ObjectMeta(name=evicted))
core.create_namespaced_pod_eviction(evicted, "shop", eviction)
core.delete_namespaced_pod(deleted, "shop", body=client.V1DeleteOptions(grace_period_seconds=0))
web_pods(3, but=[evicted, deleted])

theirs = requests()[len(ours):]
assert set(map(shape, ours)) == set(map(shape, theirs)), (ours, theirs)
print("accepted")
