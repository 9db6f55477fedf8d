"""A collector on opentelemetry-proto, by HTTP and gRPC. It prints its two ports, and ends with its input.

usage: collector.py FOLDER [ANSWER…]   appends a line of JSON for each span, log line, series and attempt to FOLDER/received
       collector.py --samples FOLDER   writes what another sender might send, as protobuf and as JSON

An ANSWER is for the next request with spans: ok, busy (with a delay of one second), invalid, partial, hang.
"""

import base64
import concurrent.futures
import gzip
import http.server
import json
import os
import sys
import threading
import time

import grpc
from google.protobuf import any_pb2, json_format
from opentelemetry.proto.collector.logs.v1 import logs_service_pb2 as logs
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2 as metrics
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as traces

REQUESTS = {"traces": traces.ExportTraceServiceRequest, "metrics": metrics.ExportMetricsServiceRequest,
            "logs": logs.ExportLogsServiceRequest}
SERVICES = {"traces": "trace.v1.TraceService", "metrics": "metrics.v1.MetricsService", "logs": "logs.v1.LogsService"}
lock = threading.Lock()


def texts(attributes):
    return {pair.key: str(getattr(pair.value, pair.value.WhichOneof("value"))) for pair in attributes}


def records(signal, request):
    for group in request.ListFields()[0][1]:
        resource = texts(group.resource.attributes)
        common = {"signal": signal, "service": resource["service.name"], "resource": resource}
        for scope in group.ListFields()[1][1]:
            for one in scope.ListFields()[1][1]:
                if signal == "traces":
                    assert 1.7e18 < one.start_time_unix_nano <= one.end_time_unix_nano
                    yield {**common, "name": one.name, "trace": one.trace_id.hex(), "span": one.span_id.hex(), "kind": one.kind,
                           "parent": one.parent_span_id.hex(), "attributes": texts(one.attributes),
                           "error": one.status.message if one.status.code == 2 else None}
                elif signal == "logs":
                    yield {**common, "name": one.body.string_value, "trace": one.trace_id.hex(), "kind": one.severity_number,
                           "attributes": texts(one.attributes)}
                else:
                    kind = one.WhichOneof("data")
                    for point in getattr(one, kind).data_points:
                        assert kind == "gauge" or getattr(one, kind).aggregation_temporality == 2
                        assert kind != "histogram" or sum(point.bucket_counts) == point.count
                        yield {**common, "name": one.name, "attributes": texts(point.attributes),
                               "value": point.count if kind == "histogram" else point.as_double,
                               "trace": point.exemplars[-1].trace_id.hex() if point.exemplars else ""}


def take(signal, body, token):
    """Returns the answer, and the body of the response."""
    request = REQUESTS[signal].FromString(body)
    size = request.ByteSize()
    request.DiscardUnknownFields()
    assert request.ByteSize() == size, "unknown fields"
    with lock, open(os.path.join(sys.argv[1], "received"), "a") as file:
        answer = answers.pop(0) if answers and signal == "traces" else "ok"
        lines = [{"signal": f"attempt of {signal}", "name": answer, "service": "", "value": time.monotonic(), "attributes": {"token": token}}]
        file.writelines(json.dumps(line) + "\n" for line in lines + (list(records(signal, request)) if answer == "ok" else []))
    if answer == "hang":
        time.sleep(600)
    partial = {"rejected_spans": 1, "error_message": "too old"} if answer == "partial" else None
    return answer, traces.ExportTraceServiceResponse(partial_success=partial).SerializeToString()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        # The sender was stopped in the middle.
        if len(body) < int(self.headers["Content-Length"]):
            return
        assert self.headers["Content-Type"] == "application/x-protobuf"
        body = gzip.decompress(body) if self.headers["Content-Encoding"] == "gzip" else body
        answer, response = take(self.path.removeprefix("/v1/"), body, self.headers.get("token", ""))
        self.send_response({"busy": 429, "invalid": 400}.get(answer, 200))
        self.send_header("Retry-After", "1")
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    def log_message(self, *_):
        pass


def method(signal):
    def export(body, context):
        answer, response = take(signal, body, dict(context.invocation_metadata()).get("token", ""))
        if answer == "busy":
            # A google.rpc.Status with a RetryInfo of one second.
            info = any_pb2.Any(type_url="type.googleapis.com/google.rpc.RetryInfo", value=bytes([10, 2, 8, 1])).SerializeToString()
            context.set_trailing_metadata([("grpc-status-details-bin", bytes([8, 8, 26, len(info)]) + info)])
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "busy")
        if answer == "invalid":
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "invalid")
        return response
    name = "opentelemetry.proto.collector." + SERVICES[signal]
    return grpc.method_handlers_generic_handler(name, {"Export": grpc.unary_unary_rpc_method_handler(export)})


def write_samples(folder):
    def pair(key, **value):
        return {"key": key, "value": value}

    ids = {"traceId": "5b8efff798038103d269b633813fc60c", "spanId": "eee19b7ec3c1b174"}
    point = {"timeUnixNano": "5000", "attributes": [pair("http.route", stringValue="/a")]}
    lists = {
        "traces": ("Spans", "spans", [{"name": "no ids"}, {
            **ids, "name": "GET /ü", "kind": 2, "startTimeUnixNano": "1000", "endTimeUnixNano": "3500", "status": {"code": 2},
            "attributes": [pair("n", intValue="-3"), pair("list", arrayValue={"values": [{"boolValue": True}, {"doubleValue": 1.5}]})],
            "events": [{"name": "exception", "timeUnixNano": "2000"}]}]),
        "logs": ("Logs", "logRecords", [{**ids, "observedTimeUnixNano": "7", "severityNumber": 14, "body": {"stringValue": "low"}}]),
        "metrics": ("Metrics", "metrics", [
            {"name": "jobs.done", "sum": {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": [{**point, "asInt": "4"}]}},
            {"name": "delta", "sum": {"aggregationTemporality": 1, "dataPoints": [{**point, "asInt": "4"}]}},
            {"name": "http.duration", "unit": "s", "histogram": {"aggregationTemporality": 2, "dataPoints": [
                {**point, "count": "3", "sum": 2.5, "bucketCounts": ["1", "2"], "explicitBounds": [0.5],
                 "exemplars": [{**ids, "asDouble": 2, "timeUnixNano": "9"}]}]}}]),
    }
    for signal, (kind, name, items) in lists.items():
        text = json.dumps({"resource" + kind: [{"resource": {"attributes": [pair("service.name", stringValue="py")]},
                                                "scope" + kind: [{"scope": {"name": "lib"}, name: items}]}]})
        with open(os.path.join(folder, signal + ".json"), "w") as file:
            file.write(text)
        # Only OTLP writes ids in hexadecimal digits.
        for digits in ids.values():
            text = text.replace(digits, base64.b64encode(bytes.fromhex(digits)).decode())
        with open(os.path.join(folder, signal + ".protobuf"), "wb") as file:
            file.write(json_format.Parse(text, REQUESTS[signal]()).SerializeToString())


if sys.argv[1] == "--samples":
    sys.exit(write_samples(sys.argv[2]))
answers = sys.argv[2:]
web = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=web.serve_forever, daemon=True).start()
server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [method(signal) for signal in SERVICES])
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(web.server_address[1], port, flush=True)
sys.stdin.read()
os._exit(0)
