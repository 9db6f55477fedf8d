"""A Flask service that knows nothing of OpenTelemetry. Half of its requests fail, or it passes them on to a backend.

usage: service.py PORT [BACKEND_PORT]
"""

import itertools
import sys

import flask
import requests

app = flask.Flask(__name__)
numbers = itertools.count()


@app.get("/items/<int:item>")
def get_item(item: int) -> tuple[str, int]:
    if len(sys.argv) > 2:
        response = requests.get(f"http://127.0.0.1:{sys.argv[2]}/items/{item}", timeout=30)
        return response.text, response.status_code
    if next(numbers) % 2:
        raise LookupError("out of stock")
    return "in stock", 200


app.run(port=int(sys.argv[1]))
