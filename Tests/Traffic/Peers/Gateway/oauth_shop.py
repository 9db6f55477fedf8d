"""A running shop, as its operator and one of its users see it."""

import json
import subprocess
from html.parser import HTMLParser
from urllib.parse import parse_qsl, urlsplit

import requests

EMAIL, PASSWORD = "grace+oauth@example.org", "correct hörse & staple"


def query(url):
    return dict(parse_qsl(urlsplit(url).query))


class Form(HTMLParser):
    def __init__(self, page):
        super().__init__()
        self.fields = {}
        self.feed(page)

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        if tag == "form":
            self.action = attributes["action"]
        if tag == "input":
            self.fields[attributes["name"]] = attributes.get("value", "")


class Shop:
    def __init__(self, program, url, data_flag):
        self.program, self.url, self.data_flag = program, url, data_flag
        self.metadata = requests.get(url + "/.well-known/oauth-authorization-server").json()
        self.authorize, self.token, self.revoke, self.introspect = (
            self.metadata[name + "_endpoint"] for name in ("authorization", "token", "revocation", "introspection"))
        self.user = requests.post(url + "/users", json={"name": "Grace", "email": EMAIL, "password": PASSWORD}).json()["id"]
        self.callback = url + "/products"  # Any page will do, and a browser can reach this one.
        for_users = ["--redirect-uri", self.callback, "--scope", "profile cart orders"]
        self.web = self.register("Gift <planner>", *for_users, "--client-credentials")
        self.app = self.register("Phone app", *for_users, "--public")
        self.api = self.register("Reports", "--resource-server")

    def clients(self, *words, status=0):
        done = subprocess.run([self.program, "clients", *words, self.data_flag], capture_output=True, text=True)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def register(self, *words):
        client = json.loads(self.clients("add", *words))
        return client["client_id"], client.get("client_secret")

    def submit(self, url, headers=None, **typed):
        page = requests.get(url, allow_redirects=False)
        assert page.status_code == 200, (page.headers, page.text)
        form = Form(page.text)
        fields = form.fields | {"email": EMAIL, "password": PASSWORD, "decision": "allow"} | typed
        return requests.post(self.url + form.action, fields, headers=headers, allow_redirects=False)

    def log_in(self, url, **typed):
        """Returns the URL to which the browser is sent."""
        response = self.submit(url, **typed)
        assert response.status_code == 303, response.text
        assert query(response.headers["location"])["iss"] == self.metadata["issuer"]
        return response.headers["location"]

    def status(self, tokens, path="/cart"):
        return requests.get(self.url + path, headers={"Authorization": "Bearer " + tokens["access_token"]}).status_code

    def about(self, token, client=None):
        return requests.post(self.introspect, {"token": token}, auth=client or self.api).json()
