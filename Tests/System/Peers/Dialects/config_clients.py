"""Clients that speak HTTP: config_clients.py apollo|spring|nacos PORT TOKEN FOLDER. Their tests prepare the server."""
import hashlib
import multiprocessing
import os
import queue
import sys
import unittest

import nacos
import requests
from apollo_config import ApolloClient
from config import ConfigClient
from config.exceptions import RequestFailedException

CLIENT, PORT, TOKEN, FOLDER = sys.argv[1:]
URL = f"http://127.0.0.1:{PORT}"
PATIENCE_SECONDS = 120
check = unittest.TestCase()


def use_apollo():
    def started(url, name, **more):
        client = ApolloClient("order", url, cache_dir=f"{FOLDER}/{name}", request_timeout=PATIENCE_SECONDS, **more)
        client.start()
        return client

    client = started(URL, "open", cluster="prod", namespaces=["application", "routes.json", "database"])
    check.assertEqual(client.get_configs(), {"limit": "2", "greeting": "你好"})
    check.assertEqual(client.get_value("content", namespace="routes.json"), '{"a": 1}')
    check.assertEqual(client.get_configs("database"), {"host": "shared", "pool": "8"})
    check.assertEqual(started(URL, "fallback", cluster="unknown").get_configs(), {"limit": "1"})
    check.assertEqual(started(URL, "gray", client_ip="127.0.0.7").get_configs(), {"limit": "7"})

    check.assertEqual(started(f"{URL}/apollo/team", "stranger", access_key_secret="wrong").get_configs(), {})
    member = started(f"{URL}/apollo/team", "member", access_key_secret=hashlib.sha256(TOKEN.encode()).hexdigest())
    heard = queue.Queue()
    member.register_callback(lambda namespace, changes: heard.put(changes))
    for old, new in ("10", "11"), ("11", "12"):
        change = dict(tenant="team", group="order", dataId="application.properties", content=f"limit={new}")
        requests.post(f"{URL}/nacos/v1/cs/configs", change, headers={"accessToken": TOKEN}).raise_for_status()
        check.assertEqual(heard.get(timeout=PATIENCE_SECONDS), {"limit": {"old": old, "new": new}})


def use_spring():
    client = ConfigClient(address=f"{URL}/spring", app_name="order", profile="prod", fail_fast=False)
    client.get_config()
    check.assertEqual(client.config, {
        "server": {"port": 443, "tls": True}, "region": "eu", "zip": "01234", "hosts": list("abcdefghijkl")})
    check.assertEqual(client.get_file("nginx.conf"), "listen 443; # grüße")
    check.assertRaises(RequestFailedException, client.get_file, "missing.conf")

    team = ConfigClient(address=f"{URL}/spring", app_name="order", label="team", fail_fast=False)
    check.assertRaises(ConnectionError, team.get_config)
    team.get_config(auth=("ada", TOKEN))
    check.assertEqual(team.get("password"), "hunter2")


def use_nacos():
    client = nacos.NacosClient(f"127.0.0.1:{PORT}", namespace="team", username="ada", password=TOKEN, logDir=FOLDER)
    client.set_options(default_timeout=PATIENCE_SECONDS, snapshot_base=FOLDER, failover_base=f"{FOLDER}/failover")
    check.assertIsNone(client.get_config("motd", "order"))
    heard = queue.Queue()
    client.add_config_watcher("motd", "order", lambda change: heard.put(change["content"]))
    for text in "1 + 1 = 二 & 100%", "second":
        check.assertTrue(client.publish_config("motd", "order", text))
        check.assertEqual(heard.get(timeout=PATIENCE_SECONDS), text)
    check.assertEqual([item["content"] for item in client.get_configs()["pageItems"]], ["second"])
    check.assertTrue(client.remove_config("motd", "order"))
    check.assertIsNone(heard.get(timeout=PATIENCE_SECONDS))

    instance = "order", "127.0.0.1", 7001
    check.assertTrue(client.add_naming_instance(*instance, metadata={"v": "1"}))
    check.assertTrue(client.modify_naming_instance(*instance, weight=3))
    check.assertEqual(client.send_heartbeat(*instance)["code"], 10200)
    check.assertEqual(client.get_naming_instance(*instance)["metadata"], {"v": "1"})
    check.assertEqual([host["weight"] for host in client.list_naming_instance("order")["hosts"]], [3])
    check.assertTrue(client.remove_naming_instance(*instance))
    check.assertEqual(client.list_naming_instance("order")["hosts"], [])


{"apollo": use_apollo, "spring": use_spring, "nacos": use_nacos}[CLIENT]()
# The clients have threads that never end, and can abort an orderly exit.
for child in multiprocessing.active_children():
    child.kill()
os._exit(0)
