import Foundation
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusControlPlane

/// The same requests to a real etcd 3.5.1 and to a member: the same statuses, headers that matter, and JSON.
@Suite("HTTP beside a real etcd", .tags(.system), .timeLimit(.minutes(2))) struct HTTPComparisonTests {
    struct Case: Sendable, CustomStringConvertible {
        var method = "POST"
        var path: String
        var body = ""
        var headers = ""
        /// Whether the error message may differ from etcd's.
        var ownWords = false

        var description: String { "\(method) \(path) \(body)" }

        var request: String {
            "\(method) \(path) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n"
                + "\(headers)Connection: close\r\n\r\n\(body)"
        }
    }

    static let pages: [Case] = [
        Case(method: "GET", path: "/version"), Case(method: "GET", path: "/health"),
        Case(method: "GET", path: "/health?serializable=true"), Case(method: "GET", path: "/health?exclude=NOSPACE"),
        Case(path: "/health"), Case(method: "HEAD", path: "/health"), Case(path: "/version"),
        Case(method: "GET", path: "/"), Case(method: "GET", path: "/foo"), Case(method: "GET", path: "/v3/foo"),
        Case(path: "/v3/foo"), Case(method: "GET", path: "/v3/kv/range"), Case(method: "PUT", path: "/v3/kv/range"),
        Case(path: "/v3/kv/range/"), Case(path: "/v3alpha/kv/range", body: "{}"), Case(path: "/v2/keys"),
        Case(method: "OPTIONS", path: "/v3/kv/range"), Case(method: "GET", path: "/version/"),
        Case(method: "GET", path: "/%68ealth?%73erializable=tr%75e&exclude=%zz"), Case(path: "/v3%2Fkv/%72ange"),
        Case(method: "GET", path: "/health%2F"), Case(method: "GET", path: "/health%2"),
    ]

    static let keys: [Case] = [
        Case(path: "/v3/kv/put", body: #"{"key":"Zm9v","value":"YmFy"}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"Zm9v"}"#), Case(path: "/v3beta/kv/range", body: #"{"key":"Zm9v"}"#),
        Case(path: "/v3/kv/put", body: #"{"key":"Zm9v","value":"Yg==","prev_kv":true}"#),
        Case(path: "/v3/kv/put", body: #"{"key":"Zm9w","value":"Yg==","prevKv":true}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"Zm9v","limit":"5"}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"AA==","range_end":"AA==","limit":1,"sort_order":"DESCEND"}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"AA==","range_end":"AA==","sort_order":1,"sort_target":"VALUE"}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"AA==","range_end":"AA==","count_only":true}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"AA==","range_end":"AA==","keys_only":true,"serializable":true}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"Zm9v","revision":100}"#), Case(path: "/v3/kv/range", body: ""),
        Case(path: "/v3/kv/range", body: "{}"), Case(path: "/v3/kv/range", body: "null"),
        Case(path: "/v3/kv/range", body: #"{"nope":"!!"}"#), Case(path: "/v3/kv/range", body: #"{"key":"Zm9v"}x"#),
        Case(path: "/v3/kv/put", body: #"{"key":""}"#),
        Case(path: "/v3/kv/put", body: #"{"key":"Zm9v","lease":"7"}"#),
        Case(
            path: "/v3/kv/txn",
            body: #"""
                {"compare":[{"key":"Zm9v","target":"VERSION","result":"GREATER","version":"1"}],
                "success":[{"request_put":{"key":"Zm9v","value":"Yw=="}},{"request_range":{"key":"Zm9v"}},
                {"request_txn":{"success":[{"request_delete_range":{"key":"Zm9w","prev_kv":true}}]}}],
                "failure":[{"requestRange":{"key":"Zm9v"}}]}
                """#),
        Case(path: "/v3/kv/deleterange", body: #"{"key":"Zm9v","prev_kv":true}"#),
        Case(path: "/v3/kv/compaction", body: #"{"revision":"2"}"#),
        Case(path: "/v3/kv/compaction", body: #"{"revision":"2"}"#),
        Case(path: "/v3/kv/range", body: #"{"key":"Zm9v","revision":1}"#),
        Case(path: "/v3/kv/range", body: "{bad", ownWords: true),
        Case(path: "/v3/kv/range", body: "[]", ownWords: true), Case(path: "/v3/kv/range", body: "5", ownWords: true),
        Case(path: "/v3/kv/range", body: #"{"key":5}"#, ownWords: true),
        Case(path: "/v3/kv/range", body: #"{"key":"!!"}"#, ownWords: true),
        Case(path: "/v3/kv/range", body: #"{"limit":"x"}"#, ownWords: true),
        Case(path: "/v3/kv/range", body: #"{"sort_order":"x"}"#, ownWords: true),
        Case(path: "/v3/kv/range?key=Zm9v", body: "x=1", headers: "Content-Type: text/plain\r\n", ownWords: true),
    ]

    @Test("Pages and keys") func compare() async throws {
        try await Self.compare(Self.pages + Self.keys)
    }

    /// Compares the framing of requests and responses rather than their content.
    @Test("Versions, hosts and upgrades") func protocols() async throws {
        let old = "GET /version HTTP/1.0\r\n"
        let new = "GET /version HTTP/1.1\r\nHost: a\r\n"
        let offer =
            "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n"
        let range = "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 14\r\n"
        let requests = [
            "\(old)\r\n", "\(old)Connection: keep-alive\r\n\r\n", "\(old)Connection: Keep-Alive\r\nHost:\r\n\r\n",
            "\(new)Connection: keep-alive\r\n\r\n", "\(new)Connection: close\r\n\r\n", "\(new)\(offer)\r\n",
            "\(range)\(offer)\r\n{\"key\":\"Zm9v\"}", "CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n",
            "GET /version HTTP/1.1\r\nHost:\r\n\r\n", "GET /version HTTP/1.1\r\n\r\n", "\(new)Host: a\r\n\r\n",
            "GET /version HTTP/1.1\r\nHost: a/b\r\n\r\n", "GET http://b:1/version HTTP/1.1\r\nHost: a\r\n\r\n",
            "\(range)Expect: x\r\n\r\n{\"key\":\"Zm9v\"}", "\(range)Expect: 100-Continue\r\n\r\n{\"key\":\"Zm9v\"}",
            "HEAD /version HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
        ]
        try await Self.withBoth { etcdPort, port in
            for request in requests {
                let theirs = try await Self.responses(request, port: etcdPort)
                #expect(try await Self.responses(request, port: port) == theirs, "\(request)")
            }
        }
    }

    /// Returns the responses to a request, and to a second one sent right after it that closes the connection.
    private static func responses(_ request: String, port: Int) async throws -> [String] {
        let connection = try await RawConnection.connect(port: port)
        try await connection.send(request + "GET /health HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        try await connection.waitUntilClosed()
        let versions = connection.receivedText.matches(of: /HTTP\/1\.. [0-9]{3}/).map { String($0.output) }
        var fields: [String] = []
        var isHead = request.hasPrefix("HEAD")
        while let response = try? await connection.response(isHead: isHead, within: .zero) {
            isHead = false
            fields.append(
                ["Connection", "Transfer-Encoding", "Allow"].map { response.header($0)?.lowercased() ?? "none" }
                    .joined(separator: " "))
        }
        await connection.close()
        return versions + fields
    }

    static func compare(_ cases: [Case]) async throws {
        try await withBoth { etcdPort, port in
            for item in cases {
                let isHead = item.method == "HEAD"
                let theirs = try await exchange(item, port: etcdPort, isHead)
                let ours = try await exchange(item, port: port, isHead)
                #expect(ours.status == theirs.status, "\(item): \(ours.bodyText) instead of \(theirs.bodyText)")
                for name in ["Content-Type", "Allow", "Access-Control-Allow-Origin", "Grpc-Metadata-Content-Type"] {
                    // Go omits the content type of an empty body.
                    if name == "Content-Type", theirs.body.isEmpty { continue }
                    #expect(ours.header(name) == theirs.header(name), "\(item)")
                }
                try compare(ours, theirs, item)
            }
        }
    }

    /// - Parameter body: gets the ports of a real etcd and of a member.
    private static func withBoth(_ body: (_ etcdPort: Int, _ port: Int) async throws -> Void) async throws {
        let etcd = try await EtcdServer(.etcd())
        let peerURL = etcd.members[0].peerURL
        let token = etcd.folder.url.lastPathComponent
        // The same name, peer URL and token give the same IDs in every header; the peer port stays etcd's.
        try await TestCluster.with { settings in
            settings.name = etcd.members[0].name
            settings.clusterToken = token
            settings.initialCluster = [.init(name: settings.name, peerURL: peerURL)]
            settings.initialAdvertisePeerURLs = [peerURL]
        } _: { members in
            let port = try #require(try await members[0].server.clientAddress.port)
            try await eventually {
                try await RawConnection.exchange(Case(method: "GET", path: "/health").request, port: port).status == 200
            }
            try await body(etcd.members[0].clientPort, port)
        }
    }

    private static func exchange(_ item: Case, port: Int, _ isHead: Bool) async throws -> RawResponse {
        let connection = try await RawConnection.connect(port: port)
        try await connection.send(item.request)
        let response = try await connection.response(isHead: isHead)
        await connection.close()
        return response
    }

    private static func compare(_ ours: RawResponse, _ theirs: RawResponse, _ item: Case) throws {
        guard theirs.header("Content-Type") == "application/json" else {
            #expect(ours.bodyText == theirs.bodyText, "\(item)")
            return
        }
        let (ourJSON, theirJSON) = (try json(ours, item), try json(theirs, item))
        #expect(ourJSON == theirJSON, "\(item)")
    }

    /// Returns the JSON without the parts that may differ: the term, the patch release, and our own error messages.
    private static func json(_ response: RawResponse, _ item: Case) throws -> NSDictionary {
        let object = try JSONSerialization.jsonObject(with: Data(response.body))
        var members = try #require(object as? [String: Any], "\(item): \(response.bodyText)")
        if var header = members["header"] as? [String: Any] {
            #expect(header.removeValue(forKey: "raft_term") is String, "\(item)")
            members["header"] = header
        }
        members["etcdserver"] = (members["etcdserver"] as? String).map { String($0.prefix(4)) }
        if item.ownWords {
            #expect(members["error"] as? String == members["message"] as? String)
            members["error"] = nil
            members["message"] = nil
        }
        return members as NSDictionary
    }
}
