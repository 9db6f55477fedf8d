"""Plays a Spring Cloud Bus service with pika: URL, then `listen` or `refresh DESTINATION...`.

The fields are those of RemoteApplicationEvent and AckRemoteApplicationEvent in spring-cloud-bus.
"""

import json
import sys
import time
import uuid

import pika

BUS = "springCloudBus"
REFRESH = "RefreshRemoteApplicationEvent"
FIELDS = {"type", "timestamp", "originService", "destinationService", "id"}

url, mode, *destinations = sys.argv[1:]
channel = pika.BlockingConnection(pika.URLParameters(url + "/%2F?socket_timeout=60&stack_timeout=90")).channel()
channel.exchange_declare(BUS, "topic", durable=True)
queue = f"{BUS}.anonymous.{uuid.uuid4()}"
channel.queue_declare(queue, exclusive=True, auto_delete=True)
channel.queue_bind(queue, BUS, "#")
print("listening", flush=True)
sent = {}


def send(body):
    channel.basic_publish(BUS, BUS, body, pika.BasicProperties(content_type="application/json", delivery_mode=2))


def refresh(destination):
    event = {"type": REFRESH, "timestamp": int(time.time() * 1000), "id": str(uuid.uuid4())}
    sent[event["id"]] = destination
    send(json.dumps({**event, "originService": "billing:8080:1f", "destinationService": destination}))


for _, properties, body in channel.consume(queue, auto_ack=True, inactivity_timeout=0.3):
    if body is None:
        # Repeated, because an event is lost on whoever is not listening yet.
        for destination in destinations:
            send('{"type": 7}')
            refresh(destination)
        continue
    event = json.loads(body)
    assert properties.content_type == "application/json"
    if event["type"] == REFRESH and mode == "listen":
        assert set(event) == FIELDS and uuid.UUID(event["id"]), event
        print("refresh for", event["destinationService"], flush=True)
    elif event["type"] == "AckRemoteApplicationEvent" and event["ackId"] in sent:
        assert set(event) == FIELDS | {"ackId", "ackDestinationService", "event"}, event
        assert event["event"] == "org.springframework.cloud.bus.event." + REFRESH
        assert event["ackDestinationService"] == sent[event["ackId"]]
        print(event["originService"], "acknowledged", event["ackDestinationService"], flush=True)
