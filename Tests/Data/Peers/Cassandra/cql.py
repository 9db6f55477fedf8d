"""The part of CQL that the tests' server knows: its types, and a parser. Values are the driver's to encode and to check."""

import datetime
import decimal
import re
import struct
import uuid
from types import SimpleNamespace as Record

from cassandra import cqltypes

NATIVE = dict(
    ascii=1, bigint=2, blob=3, boolean=4, counter=5, decimal=6, double=7, float=8, int=9, timestamp=11, uuid=12, text=13,
    varchar=13, varint=14, timeuuid=15, inet=16, date=17, time=18, smallint=19, tinyint=20, duration=0)
COLLECTIONS = dict(list=0x20, map=0x21, set=0x22)
SYNTAX, INVALID = 0x2000, 0x2200
UNSET = object()


class Refusal(Exception):
    def __init__(self, code, message, details=b""):
        self.code, self.message, self.details = code, message, details


def short(number):
    return struct.pack(">H", number)


def integer(number):
    return struct.pack(">i", number)


def string(text):
    return short(len(text.encode())) + text.encode()


def blob(content):
    return integer(-1) if content is None else integer(len(content)) + content


class Type:
    def __init__(self, name, parts=(), fields=None, keyspace=None):
        self.name, self.parts, self.fields = name, list(parts), fields
        options, drivers = b"".join(part.option for part in parts), [part.driver for part in parts]
        self.text = f"{name}<{', '.join(part.text for part in parts)}>" if parts else name
        if fields:
            self.text = f"frozen<{name}>"
            self.option = short(0x30) + string(keyspace) + string(name) + short(len(parts))
            self.option += b"".join(string(field) + part.option for field, part in zip(fields, parts))
            self.driver = cqltypes.UserType.make_udt_class(keyspace, name, fields, drivers)
        elif parts:
            self.option = (short(0x31) + short(len(parts)) if name == "tuple" else short(COLLECTIONS[name])) + options
            self.driver = cqltypes._cqltypes[name].apply_parameters(drivers)
        else:
            self.option = short(NATIVE[name])
            if name == "duration":
                self.option += string("org.apache.cassandra.db.marshal.DurationType")
            self.driver = cqltypes._cqltypes[name]

    def decode(self, content):
        return self.driver.from_binary(content, 4)

    def encode(self, value):
        return None if value is None else self.driver.serialize(self.of_literal(value), 4)

    def of_literal(self, value):
        if value is None:
            return None
        if self.fields:
            return tuple(part.of_literal(value.get(field)) for field, part in zip(self.fields, self.parts))
        if self.name == "map":
            return {self.parts[0].of_literal(key): self.parts[1].of_literal(item) for key, item in value.items()}
        if self.name == "tuple":
            return tuple(part.of_literal(item) for part, item in zip(self.parts, value))
        if self.parts:
            return [self.parts[0].of_literal(item) for item in value]
        if self.name == "timestamp" and isinstance(value, str):
            return datetime.datetime.fromisoformat(value)
        return float(value) if self.name in ("float", "double") else value


TOKEN = re.compile(
    r"""\s+|--[^\n]*|/\*.*?\*/|(?P<text>'(?:[^']|'')*')|(?P<quoted>"[^"]*")|(?P<blob>0x[0-9a-f]*)
    |(?P<uuid>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})|(?P<number>-?\d+(?:\.\d+)?(?:e[-+]?\d+)?)
    |(?P<word>\w+)|(?P<mark>[<>!]=|.)""", re.I | re.S | re.X)


class Marker:
    def __init__(self, index):
        self.index = index


class Parser:
    """`statement()` gives a record whose `verb` names the method of the coordinator that carries it out."""

    def __init__(self, text, keyspace, schema):
        found = [(match.lastgroup, match.group()) for match in TOKEN.finditer(text) if match.lastgroup]
        self.tokens = [(kind, text.lower() if kind == "word" else text) for kind, text in found] + [("end", "<end>")]
        self.keyspace, self.schema, self.markers = keyspace, schema, []

    def take(self, *words):
        if [text for _, text in self.tokens[:len(words)]] != list(words):
            return False
        del self.tokens[:len(words)]
        return True

    def need(self, *words):
        if not self.take(*words):
            self.fail()

    def fail(self):
        raise Refusal(SYNTAX, f"line 1: no viable alternative at input '{self.tokens[0][1]}'")

    def several(self, item, between=",", end=None):
        if end and self.take(end):
            return []
        items = [item()]
        while self.take(between):
            items.append(item())
        if end:
            self.need(end)
        return items

    def name(self):
        if self.tokens[0][0] not in ("word", "quoted"):
            self.fail()
        return self.tokens.pop(0)[1].strip('"')

    def path(self):
        name = self.name()
        keyspace, name = (name, self.name()) if self.take(".") else (self.keyspace, name)
        if keyspace is None:
            raise Refusal(INVALID, "No keyspace has been specified")
        if keyspace not in self.schema.keyspaces:
            raise Refusal(INVALID, f"keyspace {keyspace} does not exist")
        return keyspace, name

    def table(self):
        path = self.path()
        if path not in self.schema.tables:
            raise Refusal(INVALID, f"table {path[1]} does not exist")
        return self.schema.tables[path]

    def column(self, table, name=None):
        name = name or self.name()
        if name not in table.columns:
            raise Refusal(INVALID, f"Undefined column name {name}")
        return name

    def type(self, keyspace):
        name = self.name()
        parts = self.several(lambda: self.type(keyspace), end=">") if self.take("<") else []
        if name == "frozen":
            return parts[0]
        if name in NATIVE or parts:
            return Type(name, parts)
        if (keyspace, name) not in self.schema.types:
            raise Refusal(INVALID, f"Unknown type {keyspace}.{name}")
        return self.schema.types[keyspace, name]

    def literal(self):
        if self.take("[") or self.tokens[0][1] == "(":
            return self.several(self.literal, end=")" if self.take("(") else "]")
        if self.take("{"):
            pairs = self.several(lambda: (self.literal(), self.literal() if self.take(":") else UNSET), end="}")
            return [key for key, _ in pairs] if pairs and pairs[0][1] is UNSET else dict(pairs)
        kind, text = self.tokens[0]
        if kind in ("mark", "end"):
            self.fail()
        del self.tokens[0]
        return dict(
            text=lambda: text[1:-1].replace("''", "'"), blob=lambda: bytes.fromhex(text[2:]), uuid=lambda: uuid.UUID(text),
            number=lambda: int(text) if text.lstrip("-").isdigit() else decimal.Decimal(text), quoted=lambda: text[1:-1],
            word=lambda: dict(true=True, false=False, null=None).get(text, text))[kind]()

    def term(self, name, type):
        """A marker, or the bytes of a literal."""
        if self.take("?"):
            self.markers.append((name, type))
            return Marker(len(self.markers) - 1)
        value = self.literal()
        try:
            return type.encode(value)
        except Exception:
            raise Refusal(INVALID, f'Invalid constant ({value}) for "{name}" of type {type.text}') from None

    def relations(self, table):
        def relation():
            name, operator = self.column(table), self.tokens.pop(0)[1]
            if operator not in ("=", "!=", "<", "<=", ">", ">="):
                self.fail()
            return name, operator, self.term(name, table.columns[name])
        return self.several(relation, "and")

    def using(self, write):
        def option():
            if self.take("ttl"):
                write.ttl = self.term("[ttl]", Type("int"))
            else:
                self.need("timestamp")
                write.timestamp = self.term("[timestamp]", Type("bigint"))
        if self.take("using"):
            self.several(option, "and")

    def statement(self):
        verb = self.name()
        if verb not in ("select", "insert", "update", "delete", "begin", "create", "drop", "truncate", "use"):
            raise Refusal(SYNTAX, f"line 1:0 no viable alternative at input '{verb}'")
        statement = getattr(self, verb)()
        self.take(";")
        self.need("<end>")
        statement.markers = self.markers
        return statement

    def select(self):
        def selector():
            name, function = self.name(), None
            if self.take("("):
                function, name = name, self.name()
                if name == "now":
                    self.need("(", ")")
                self.need(")")
            return name, function, self.name() if self.take("as") else f"{function}({name})" if function else name
        selectors = None if self.take("*") else self.several(selector)
        self.need("from")
        table = self.table()
        selectors = selectors or [(name, None, name) for name in table.columns]
        columns = [
            (alias, Type("bigint") if function else table.columns[self.column(table, name)])
            for name, function, alias in selectors]
        where = self.relations(table) if self.take("where") else []
        limit = self.term("[limit]", Type("int")) if self.take("limit") else None
        self.take("allow", "filtering")
        return Record(verb="select", table=table, selectors=selectors, columns=columns, where=where, limit=limit)

    def write(self, kind):
        return Record(verb="write", kind=kind, table=self.table(), ttl=None, timestamp=None, condition=None, changes=[])

    def insert(self):
        self.need("into")
        write = self.write("insert")
        self.need("(")
        names = self.several(lambda: self.column(write.table), end=")")
        self.need("values", "(")
        terms = []
        for index, name in enumerate(names):
            terms.append((name, "=", self.term(name, write.table.columns[name])))
            self.need("," if index + 1 < len(names) else ")")
        write.where = [term for term in terms if term[0] in write.table.primary]
        write.changes = [term for term in terms if term[0] not in write.table.primary]
        if self.take("if", "not", "exists"):
            write.condition = "absent"
        self.using(write)
        return write

    def update(self):
        def change():
            name = self.column(write.table)
            self.need("=")
            return name, "+" if self.take(name, "+") else "=", self.term(name, write.table.columns[name])
        write = self.write("update")
        self.using(write)
        self.need("set")
        write.changes = self.several(change)
        return self.restricted(write)

    def delete(self):
        self.need("from")
        write = self.write("delete")
        self.using(write)
        return self.restricted(write)

    def restricted(self, write):
        self.need("where")
        write.where = self.relations(write.table)
        if self.take("if"):
            write.condition = "present" if self.take("exists") else self.relations(write.table)
        return write

    def begin(self):
        self.take("unlogged") or self.take("counter")
        self.need("batch")
        writes = []
        while not self.take("apply", "batch"):
            if self.tokens[0][1] not in ("insert", "update", "delete"):
                self.fail()
            writes.append(getattr(self, self.name())())
            self.take(";")
        return Record(verb="batch", writes=writes, table=writes[0].table, where=writes[0].where)

    def create(self):
        what, lenient = self.name(), self.take("if", "not", "exists")
        if what == "keyspace":
            path = self.name()
            self.need("with", "replication", "=")
            made = {key: str(value) for key, value in self.literal().items()}
            made["class"] = "org.apache.cassandra.locator." + made["class"].split(".")[-1]
        elif what in ("table", "type"):
            path = self.path()
            made = self.definition(path)
            if what == "type":
                made = Type(path[1], list(made.columns.values()), list(made.columns), path[0])
        else:
            self.fail()
        return Record(verb="define", what=what, path=path, made=made, lenient=lenient)

    def definition(self, path):
        table = Record(path=path, columns={}, partition=[], clustering=[])

        def item():
            if self.take("primary", "key", "("):
                table.partition = self.several(self.name, end=")") if self.take("(") else [self.name()]
                table.clustering = self.several(self.name) if self.take(",") else []
                return self.need(")")
            name = self.name()
            table.columns[name] = self.type(path[0])
            if self.take("primary", "key"):
                table.partition = [name]
        self.need("(")
        self.several(item, end=")")
        table.primary, table.id = table.partition + table.clustering, uuid.uuid4()
        if table.primary:
            table.columns = {name: table.columns[name] for name in table.primary + sorted(table.columns)}
        return table

    def drop(self):
        self.need("table")
        lenient = self.take("if", "exists")
        return Record(verb="define", what="table", path=self.path(), made=None, lenient=lenient)

    def truncate(self):
        return Record(verb="truncate", table=self.table())

    def use(self):
        return Record(verb="use", keyspace=self.name())
