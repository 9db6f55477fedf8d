"""The part of Kubernetes' API that Apus uses, with a controller and a kubelet that take one step at a time.

usage: api_server.py FOLDER, which has ca.crt, server.crt, server.key and token. Prints its port; ends with its input.

The namespace `shop` has the Deployments `web` (2 of 1 to 4) and `db` (1), and a pod of nobody's. Lists come in pages of two. Lines
in FOLDER/orders are obeyed before the next request: `conflicts N`, `budget N`, `crash POD`, `unready POD`, `evicted POD`, `pause NAME`.
Each change that was asked for is added to FOLDER/requests.
"""

import copy
import hashlib
import http.server
import itertools
import json
import os
import re
import ssl
import sys
import threading
import time
import urllib.parse
import uuid

FOLDER = sys.argv[1]
KINDS = {"deployments": ("apps/v1", "Deployment"), "replicasets": ("apps/v1", "ReplicaSet"), "pods": ("v1", "Pod")}
ROUTE = re.compile(r"/(?:api/(v1)|apis/(apps/v1))/namespaces/([^/]+)/(\w+)(?:/([^/]+)(?:/(scale|eviction))?)?")
objects = {resource: {} for resource in KINDS}
settings = {"conflicts": 0, "budget": 0}
versions, lock = itertools.count(100), threading.Lock()


class Refusal(Exception):
    pass


def status(code, reason, message):
    outcome = "Success" if code < 300 else "Failure"
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": outcome, "message": message, "reason": reason, "code": code}


def now(ahead=0):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + ahead))


def touch(item):
    item["metadata"]["resourceVersion"] = str(next(versions))


def create(resource, name, spec, owner=None, **metadata):
    metadata.update(name=name, namespace="shop", uid=str(uuid.uuid4()), creationTimestamp=now())
    if owner:
        metadata["ownerReferences"] = [{
            "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
            "uid": owner["metadata"]["uid"], "controller": True}]
    item = objects[resource][name] = dict(zip(["apiVersion", "kind"], KINDS[resource]), metadata=metadata, spec=spec)
    touch(item)
    return item


def owned(resource, owner):
    uid = owner["metadata"]["uid"]
    return [item for item in objects[resource].values() if item["metadata"].get("ownerReferences", [{}])[0].get("uid") == uid]


def is_live(pod):
    return "deletionTimestamp" not in pod["metadata"] and pod["status"]["phase"] != "Failed"


def is_ready(pod):
    return any(condition["status"] == "True" for condition in pod["status"].get("conditions", []))


def set_ready(pod, ready, ahead=0):
    pod["status"]["conditions"] = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now(ahead)}]


def run_pods():
    for name, pod in list(objects["pods"].items()):
        if "deletionTimestamp" in pod["metadata"]:
            del objects["pods"][name]
        elif pod["status"]["phase"] == "Pending":
            container = {"name": "main", "image": "app:1", "imageID": "", "ready": True, "restartCount": 0,
                         "state": {"running": {"startedAt": now()}}, "lastState": {}}
            pod["status"] = {"phase": "Running", "podIP": "192.0.2.7", "containerStatuses": [container]}
            set_ready(pod, True)


def roll(deployment):
    template, wanted = copy.deepcopy(deployment["spec"]["template"]), deployment["spec"]["replicas"]
    digest = hashlib.sha1(json.dumps(template, sort_keys=True).encode()).hexdigest()[:10]
    template["metadata"]["labels"]["pod-template-hash"] = digest
    name = f"{deployment['metadata']['name']}-{digest}"
    newest = objects["replicasets"].get(name) or create(
        "replicasets", name, {"selector": {"matchLabels": template["metadata"]["labels"]}, "template": template}, deployment)
    new = list(filter(is_live, owned("pods", newest)))
    old = [pod for each in owned("replicasets", deployment) if each is not newest for pod in owned("pods", each) if is_live(pod)]
    if len(new) < wanted and len(new) + len(old) <= wanted:
        pod = create("pods", f"{name}-{uuid.uuid4().hex[:5]}", template["spec"], newest, labels=template["metadata"]["labels"])
        pod["status"] = {"phase": "Pending"}
    elif len(new) + len(old) > wanted and all(map(is_ready, new)):
        (old or new)[-1]["metadata"]["deletionTimestamp"] = now()


def control():
    while True:
        time.sleep(0.03)
        with lock:
            run_pods()
            for deployment in objects["deployments"].values():
                roll(deployment)


def obey():
    if not os.path.exists(f"{FOLDER}/orders"):
        return
    with open(f"{FOLDER}/orders") as file:
        orders = [line.split() for line in file]
    os.remove(f"{FOLDER}/orders")
    for order, subject in orders:
        pod = objects["pods"].get(subject)
        if order in settings:
            settings[order] = int(subject)
        elif order == "pause":
            objects["deployments"][subject]["spec"]["paused"] = True
        elif order == "crash":
            container = pod["status"]["containerStatuses"][0]
            container["restartCount"] += 1
            container["lastState"] = {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}
        elif order == "unready":
            set_ready(pod, False, ahead=1)
        elif order == "evicted":
            pod["status"] = {"phase": "Failed", "reason": "Evicted"}


def merged(target, patch):
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    result.update({name: merged(result.get(name), value) for name, value in patch.items()})
    return {name: value for name, value in result.items() if value is not None}


def update(deployment, body):
    name = deployment["metadata"]["name"]
    if settings["conflicts"] > 0:
        settings["conflicts"] -= 1
        touch(deployment)
    if body.get("metadata", {}).get("resourceVersion") not in (None, deployment["metadata"]["resourceVersion"]):
        raise Refusal(409, "Conflict", f'Operation cannot be fulfilled on deployments.apps "{name}": the object has been modified')
    changed = merged(deployment, body)
    if type(changed["spec"]["replicas"]) is not int or changed["spec"]["replicas"] < 0:
        raise Refusal(422, "Invalid", f'Deployment.apps "{name}" is invalid: spec.replicas')
    deployment.update(changed)
    touch(deployment)


def page(resource, items, query):
    start = int(query.get("continue", ["+/0"])[0].removeprefix("+/"))
    end = start + 2 if "limit" in query else len(items)
    metadata = {"resourceVersion": "1", **({"continue": f"+/{end}"} if end < len(items) else {})}
    bare = [{name: value for name, value in item.items() if name not in ("kind", "apiVersion")} for item in items[start:end]]
    return {"apiVersion": KINDS[resource][0], "kind": KINDS[resource][1] + "List", "metadata": metadata, "items": bare}


def scale_of(deployment):
    metadata = {name: deployment["metadata"][name] for name in ("name", "namespace", "uid", "resourceVersion")}
    replicas = {"replicas": deployment["spec"]["replicas"]}
    return {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata, "spec": replicas, "status": replicas}


def expect(body, version, kind, name):
    if (body.get("apiVersion"), body.get("kind"), body.get("metadata", {}).get("name")) != (version, kind, name):
        raise Refusal(400, "BadRequest", f"expected a {kind} of {version} with the name in the URL")


def review(body):
    """A token is "USER for AUDIENCE"; one for "anybody" is accepted as by an authenticator that knows no audiences."""
    if (body["apiVersion"], body["kind"]) != ("authentication.k8s.io/v1", "TokenReview"):
        raise Refusal(400, "BadRequest", "not a TokenReview")
    user, _, audience = body["spec"]["token"].partition(" for ")
    if audience == "anybody":
        return body | {"status": {"authenticated": True, "user": {"username": user}}}
    if audience not in body["spec"]["audiences"]:
        return body | {"status": {"user": {}, "error": "invalid bearer token"}}
    return body | {"status": {"authenticated": True, "user": {"username": user}, "audiences": [audience]}}


def route(method, url, content_type, body):
    if (method, url.path) == ("POST", "/apis/authentication.k8s.io/v1/tokenreviews"):
        return 201, review(body)
    found = ROUTE.fullmatch(url.path)
    if not found or KINDS.get(found[4], [None])[0] != (found[1] or found[2]):
        raise Refusal(404, "NotFound", "the server could not find the requested resource")
    namespace, resource, name, part = found.groups()[2:]
    if namespace != "shop":
        raise Refusal(403, "Forbidden", f'{resource} is forbidden: User "tester" cannot use them in the namespace "{namespace}"')
    if (method, name) == ("GET", None):
        return 200, page(resource, [item for _, item in sorted(objects[resource].items())], urllib.parse.parse_qs(url.query))
    if not (item := objects[resource].get(name)):
        raise Refusal(404, "NotFound", f'{resource} "{name}" not found')
    types = ["application/merge-patch+json", "application/strategic-merge-patch+json"] if method == "PATCH" else ["application/json"]
    if body and content_type not in types:
        raise Refusal(415, "UnsupportedMediaType", f"accepted media types include: {', '.join(types)}")
    match method, resource, part:
        case "GET", _, None:
            return 200, item
        case "GET", "deployments", "scale":
            return 200, scale_of(item)
        case "PUT", "deployments", "scale":
            expect(body, "autoscaling/v1", "Scale", name)
            update(item, {"metadata": body["metadata"], "spec": {"replicas": body["spec"].get("replicas", 0)}})
            return 200, scale_of(item)
        case "PATCH", "deployments", None:
            update(item, body)
            return 200, item
        case "POST", "pods", "eviction":
            expect(body, "policy/v1", "Eviction", name)
            if sum(is_live(pod) and is_ready(pod) for pod in objects["pods"].values()) <= settings["budget"]:
                raise Refusal(429, "TooManyRequests", "Cannot evict pod as it would violate the pod's disruption budget.")
            item["metadata"]["deletionTimestamp"] = now(30)
            return 201, {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201}
        case "DELETE", "pods", None:
            item["metadata"]["deletionTimestamp"] = now(body.get("gracePeriodSeconds", 30))
            return 200, item
    raise Refusal(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def respond(self):
        body = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")
        # As Kubernetes has it; its Python client often names none.
        content_type = self.headers.get("content-type", "application/json")
        with lock, open(f"{FOLDER}/token") as token, open(f"{FOLDER}/requests", "a") as requests:
            obey()
            if self.command != "GET":
                print(json.dumps([self.command, self.path, content_type, body]), file=requests)
            try:
                if not self.connection.getpeercert() and self.headers["authorization"] != f"Bearer {token.read().strip()}":
                    raise Refusal(401, "Unauthorized", "Unauthorized")
                code, answer = route(self.command, urllib.parse.urlparse(self.path), content_type, body)
            except Refusal as refusal:
                code, answer = refusal.args[0], status(*refusal.args)
            text = json.dumps(answer).encode()
        self.send_response(code)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = respond

    def log_message(self, *_):
        pass


POD = {"containers": [{"name": "main", "image": "app:1", "ports": [{"containerPort": 8080}]}]}
for service, count, most in [("web", 2, 4), ("db", 1, 1)]:
    create("deployments", service, {"replicas": count, "selector": {"matchLabels": {"app": service}},
                                    "template": {"metadata": {"labels": {"app": service}}, "spec": POD}},
           annotations={"apus/most-replicas": str(most)})
create("pods", "stray", POD, labels={"app": "web"})["status"] = {"phase": "Pending"}

context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(f"{FOLDER}/server.crt", f"{FOLDER}/server.key")
context.load_verify_locations(f"{FOLDER}/ca.crt")
context.verify_mode = ssl.CERT_OPTIONAL
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.handle_error = lambda *_: None
for work in (control, server.serve_forever):
    threading.Thread(target=work, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
