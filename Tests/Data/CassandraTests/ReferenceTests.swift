import ApusPrimitives
import Foundation
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusCassandra

/// Holds our codec, tokens and replicas to those of DataStax's driver, and the tests' server to that driver and `cqlsh`.
@Suite(.tags(.system)) struct ReferenceTests {
    /// A value as samples.py describes it.
    struct DescribedValue: Decodable {
        let value: CQLValue

        init(from decoder: any Decoder) throws {
            var items = try decoder.unkeyedContainer()
            let kind = try items.decode(String.self)
            var (words, parts) = ([String](), [CQLValue]())
            while !items.isAtEnd {
                if ["list", "set", "map", "tuple", "user"].contains(kind) {
                    parts.append(try items.decode(DescribedValue.self).value)
                } else {
                    words.append(try items.decode(String.self))
                }
            }
            value = try Self.value(kind, words, parts)
        }

        private static func value(_ kind: String, _ words: [String], _ parts: [CQLValue]) throws -> CQLValue {
            let numbers = words.compactMap { Int128($0) }
            switch kind {
            case "integer": return .integer(Int64(numbers[0]))
            case "boolean": return .boolean(numbers[0] == 1)
            case "varint": return .varint(CQLVarint(numbers[0]))
            case "decimal": return .decimal(unscaled: CQLVarint(numbers[0]), scale: Int32(numbers[1]))
            case "float": return .float(Float(Double(words[0]) ?? 0))
            case "double": return .double(Double(words[0]) ?? 0)
            case "text": return .text(String(decoding: bytes(words[0]), as: UTF8.self))
            case "blob": return .blob(bytes(words[0]))
            case "inet": return .inet(bytes(words[0]))
            case "uuid": return .uuid(UUID(uuidString: words[0]) ?? UUID())
            case "timestamp": return .timestamp(milliseconds: Int64(numbers[0]))
            case "date": return .date(days: Int32(numbers[0]))
            case "time": return .time(nanoseconds: Int64(numbers[0]))
            case "duration":
                return .duration(months: Int32(numbers[0]), days: Int32(numbers[1]), nanoseconds: Int64(numbers[2]))
            case "list": return .list(parts)
            case "set": return .set(parts)
            case "tuple": return .tuple(parts)
            case "map": return .map(stride(from: 0, to: parts.count, by: 2).map { .init(parts[$0], parts[$0 + 1]) })
            case "user":
                return .userType(Dictionary(uniqueKeysWithValues: parts.enumerated().map { ("field\($0)", $1) }))
            default: return .null
            }
        }
    }

    struct ValueSample: Decodable {
        let type: String
        let bytes: String
        let value: DescribedValue
    }

    @Test func `random values of every type have the driver's bytes`() async throws {
        var names = Set<Substring>()
        for sample in try await samples("values", 2_000, seeds: 50, as: ValueSample.self) {
            var reader = CQLReader(ByteBuffer(bytes: bytes(sample.type)))
            let type = try CQLType(from: &reader)
            names.insert("\(type)".prefix { $0 != "(" })
            var (ours, theirs) = (ByteBuffer(), ByteBuffer())
            theirs.writeLong(bytes(sample.bytes))
            try reversed(sample.value.value).write(as: type, to: &ours)
            try #require(ours == theirs, "\(sample)")
            reader = CQLReader(theirs)
            try #require(try CQLValue(type, from: &reader) == sample.value.value, "\(sample)")
        }
        #expect(names.count == 25)
    }

    @Test func `random keys have the driver's tokens`() async throws {
        struct Sample: Decodable {
            let parts: [String]
            let token: Int64
        }
        for sample in try await samples("tokens", 2_000, seeds: 100, as: Sample.self) {
            try #require(Murmur3.token(ofPartitionKey: sample.parts.map(bytes)) == sample.token, "\(sample)")
        }
    }

    @Test func `random rings have the driver's replicas`() async throws {
        struct Node: Decodable {
            let dataCenter: String
            let rack: String
            let tokens: [Int64]
        }
        struct Sample: Decodable {
            let nodes: [Node]
            let replication: [String: String]
            let keys: [String: [Int]]
        }
        for sample in try await samples("rings", 300, seeds: 67, as: Sample.self) {
            let members = sample.nodes.enumerated().map { index, node in
                TokenRing.Member(
                    endpoint: HostPort(host: "", port: index), dataCenter: node.dataCenter, rack: node.rack,
                    tokens: node.tokens)
            }
            let strategy = try #require(TokenRing.Strategy(sample.replication))
            let ring = TokenRing(members: members, keyspaces: ["shop": strategy], dataCenter: "a")
            for (key, nodes) in sample.keys {
                let ours = ring.replicas(of: Murmur3.token(ofPartitionKey: [bytes(key)]), in: "shop").map(\.port)
                try #require(ours.sorted() == nodes.sorted() && ours.first == nodes.first, "\(key) in \(sample)")
            }
        }
    }

    @Test func `the driver and cqlsh work on the tests' server, and share rows with our client`() async throws {
        let cluster = try await TestCluster(arguments: ["--login", "ada:secret"], start: "cassandra://ada:secret@")
        let cassandra = try await cluster.client()
        try await cassandra.execute("CREATE TYPE address (city text, zip int)")
        try await cassandra.execute(
            """
            CREATE TABLE people (id int PRIMARY KEY, name text, home frozen<address>, tags set<text>, born timestamp,
            price decimal, ref uuid)
            """)
        try await cassandra.execute(
            "INSERT INTO people (id, name, home, tags, born, price) VALUES (?, ?, ?, ?, ?, ?)", 1, "Grace",
            CQLValue.userType(["city": .text("Zürich"), "zip": .integer(8_001)]), ["a", "b"],
            Date(timeIntervalSince1970: 1e9), CQLValue.decimal(unscaled: CQLVarint(-1_250), scale: 2))

        try await python("driver.py", "\(cluster.ports[0])").run()
        let query = "SELECT name, home, tags, born, price FROM people WHERE id = ?"
        let theirs = try await cassandra.execute(query, 2).rows
        #expect(try await cassandra.execute(query, 1).rows == theirs && theirs.count == 1)

        let shown = try await cqlsh(
            cluster, "CONSISTENCY QUORUM; INSERT INTO t (k, v) VALUES (7, 'it''s'); SELECT * FROM people WHERE id = 1;",
            "-u", "ada", "-p", "secret")
        for part in ["2001-09-09 01:46:40", "zip: 8001}", "Grace", "-12.50", "{'a', 'b'}", "(1 rows)"] {
            #expect(shown.contains(part), "\(shown)")
        }
        #expect(try await cassandra.execute(get(7)).rows.first?["v"] == .text("it's"))
    }

    /// Returns the value with the elements of all its sets and maps in the opposite order.
    private func reversed(_ value: CQLValue) -> CQLValue {
        switch value {
        case .list(let values): .list(values.map(reversed))
        case .tuple(let values): .tuple(values.map(reversed))
        case .userType(let fields): .userType(fields.mapValues(reversed))
        case .set(let values): .set(values.reversed().map(reversed))
        case .map(let entries): .map(entries.reversed().map { .init(reversed($0.key), reversed($0.value)) })
        default: value
        }
    }

    /// `count` of each seed, from a process of its own: the driver gets slower with every type that it has made.
    private func samples<Sample: Decodable>(_ kind: String, _ count: Int, seeds: Int, as _: Sample.Type) async throws
        -> [Sample]
    {
        var all: [Sample] = []
        for seed in Search.randomSeeds(1, of: seeds) {
            print("\(kind): seed \(seed)")
            let output = try await python("samples.py", kind, "\(seed)", "\(count)").run()
            let samples = try JSONDecoder().decode([Sample].self, from: Data(output.utf8))
            #expect(samples.count == count)
            all += samples
        }
        return all
    }

    private func python(_ script: String, _ arguments: String...) -> ForeignProgram {
        .python(script, arguments, packages: "cassandra", in: "Data/Peers/Cassandra")
    }
}

func cqlsh(_ cluster: TestCluster, _ statements: String, _ more: String...) async throws -> String {
    let arguments = ["127.0.0.1", "\(cluster.ports[0])", "-k", "shop", "--connect-timeout=60", "--request-timeout=60"]
    return try await ForeignProgram.python(
        "shell.py", arguments + more + ["-e", statements], packages: "cassandra", in: "Data/Peers/Cassandra"
    ).run()
}

private func bytes(_ hex: String) -> [UInt8] {
    let digits = hex.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { (place: Int) in
        let (high, low) = (digits[place], digits[place + 1])
        return UInt8(high * 16 + low)
    }
}
