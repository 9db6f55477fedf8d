"""DataStax's driver, unchanged, on the tests' server: driver.py PORT. It leaves a row for the Swift client, and reads one of it."""

import datetime
import decimal
import sys
import uuid

from cassandra import AlreadyExists, ConsistencyLevel, InvalidRequest, Unavailable
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster, NoHostAvailable
from cassandra.protocol import SyntaxException
from cassandra.query import BatchStatement, SimpleStatement


def refused(kind, statement):
    try:
        session.execute(statement)
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__} for {statement}")


cluster = Cluster(
    ["127.0.0.1"], port=int(sys.argv[1]), auth_provider=PlainTextAuthProvider("ada", "secret"), connect_timeout=60,
    control_connection_timeout=60)
session = cluster.connect("shop", wait_for_all_pools=True)
session.default_timeout = 60
assert cluster.protocol_version == 4 and len(cluster.metadata.all_hosts()) == 3

session.execute("CREATE TABLE events (a int, b text, n int, note text, PRIMARY KEY ((a, b), n))")
assert [column.name for column in cluster.metadata.keyspaces["shop"].tables["events"].partition_key] == ["a", "b"]
insert = session.prepare("INSERT INTO events (a, b, n, note) VALUES (?, ?, ?, ?)")
assert insert.routing_key_indexes == [0, 1]
batch = BatchStatement(consistency_level=ConsistencyLevel.QUORUM)
for n in range(25):
    batch.add(insert, (1, "x", n, f"note {n}"))
batch.add(SimpleStatement("DELETE FROM events WHERE a = %s AND b = %s AND n = %s"), (1, "y", 3))
session.execute(batch)
query = session.prepare("SELECT n FROM events WHERE a = ? AND b = ? AND n >= ?").bind((1, "x", 5))
query.fetch_size = 7
pages = session.execute(query)
assert len(pages.current_rows) == 7 and [row.n for row in pages] == list(range(5, 25))
claim = "INSERT INTO events (a, b, n, note) VALUES (2, 'x', 0, %s) IF NOT EXISTS"
assert session.execute(claim, ["first"]).was_applied and session.execute(claim, ["second"]).one().note == "first"

refused(AlreadyExists, "CREATE TABLE events (a int PRIMARY KEY)")
refused(InvalidRequest, "SELECT * FROM nowhere")
refused(SyntaxException, "SELEKT")
session.execute("CREATE KEYSPACE thin WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
session.execute("CREATE TABLE thin.t (a int PRIMARY KEY)")
error = refused((Unavailable, NoHostAvailable), SimpleStatement("SELECT * FROM thin.t WHERE a = 1", consistency_level=2))
assert "'required_replicas': 2, 'alive_replicas': 1" in str(error), error

row = session.execute("SELECT * FROM people WHERE id = 1").one()
assert (row.name, row.home.city, row.home.zip, set(row.tags)) == ("Grace", "Zürich", 8001, {"a", "b"}), row
assert (row.born, row.price) == (datetime.datetime(2001, 9, 9, 1, 46, 40), decimal.Decimal("-12.50")), row
session.execute(
    session.prepare("INSERT INTO people (id, name, home, tags, born, price, ref) VALUES (?, ?, ?, ?, ?, ?, ?)"),
    (2, row.name, row.home, row.tags, row.born, row.price, uuid.UUID(int=7)))
cluster.shutdown()
print("done")
