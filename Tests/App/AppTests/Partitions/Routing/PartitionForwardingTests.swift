import ApusCoordination
import ApusPlacement
import ApusPrimitives
import HTTPTypes
import NIOCore
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

final class PartitionForwardingTests {
    private let stage = RoutingStage()

    /// Runs `body` with a first partition that lacks the key "bob".
    private func withPartition(_ body: (Partition) async throws -> Void) async throws {
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        var schema = DatabaseSchema("api", migrations: [])
        schema.partitioning = .init(tables: [])
        var settings = DataSettings(directory: files.url)
        settings.isPartitioned = true
        let data = try await AppData(
            DataLayout(application: "routing", schemas: [schema]), settings: settings, opening: ["api"],
            logger: stage.logger)
        let partition = try await Partition.takeOver(1, of: #require(data.partitions), logger: stage.logger) {}
        try await partition.store(nil, of: [PartitionRoute.slot(of: "bob")])
        try await body(partition)
        for database in partition.databases.values { database.close() }
        await data.close()
    }

    @Test func `a request has a pass, or is forwarded once and unchanged`() async throws {
        try await withPartition { partition in
            let middleware = PartitionMiddleware(
                partition, service: "api", client: stage.client(of: partition.announcement)
            ) { $0.uri.queryParameters.get("key") }
            try await stage.start(
                "one", partition.announcement,
                routes: { router in
                    router.add(middleware: middleware)
                    router.post("/notes/{id}") { request, _ -> String in
                        let body = String(buffer: try await request.body.collect(upTo: 100))
                        if body == "moved" { throw WrongPartition(route: .partition(2)) }
                        return PartitionPass.current == nil ? "no pass" : "pass"
                    }
                })
            let bodies = Locked<[String]>([])
            try await stage.start(
                "two", RoutingStage.partition(2, keys: "bob"),
                routes: { router in
                    router.post("/notes/{id}") { request, _ -> Response in
                        let body = String(buffer: try await request.body.collect(upTo: 100))
                        bodies.withLock { $0.append(body) }
                        if body == "fail" { throw Problem.unavailable("Busy.", retryAfter: .seconds(1)) }
                        let seen = [request.head.authority, request.head.path, request.headers[.authorization]]
                        return Response(
                            status: request.isForwardedByPartition ? .created : .ok, headers: [.location: "/there"],
                            body: .init(byteBuffer: ByteBuffer(string: seen.compactMap(\.self).joined(separator: " "))))
                    }
                })
            let connection = try await RawConnection.connect(port: stage.directory.instances(of: "api")[0].port)
            func post(_ query: String, _ body: String = "text", header: String = "Idempotency-Key: 1") async throws
                -> RawResponse
            {
                try await connection.send(
                    "POST /notes/a%2Fb\(query) HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer t\r\n\(header)\r\n"
                        + "Content-Length: \(body.count)\r\n\r\n\(body)")
                return try await connection.response()
            }

            #expect(try await post("").bodyText == "no pass")
            #expect(try await post("?key=ann").bodyText == "pass")
            let forwarded = try await post("?key=bob")
            #expect(forwarded.status == 201 && forwarded.header("location") == "/there")
            #expect(forwarded.bodyText == "localhost /notes/a%2Fb?key=bob Bearer t")
            #expect(try await post("?key=ann", "moved").status == 201)
            let failed = try await post("?key=bob", "fail")
            #expect(failed.status == 503 && failed.bodyText.contains("Busy.") && failed.header("retry-after") == "1")
            #expect(failed.header(ServiceResponse.failedServiceHeader) == "api-partition")
            #expect(try await post("?key=bob", header: "\(ServicePartitions.forwardedHeader): 1").status == 503)
            #expect(bodies.withLock { $0 } == ["text", "moved", "fail"])
            let slots: Set = [PartitionRoute.slot(of: "ann")]
            #expect(await partition.freeze(slots, delay: .zero, timeout: .seconds(1)) == slots)

            await connection.close()
        }
    }

    @Test func `a method runs at the owner of its key, and is forwarded only once`() async throws {
        try await withPartition { partition in
            try await stage.start("two", RoutingStage.partition(2, keys: "bob"))
            let client = stage.client()
            let who = PartitionedMethod<String, String> { key, isForwarded in
                try await partition.enter(key, isForwarded: isForwarded).end()
                return "one"
            } forward: {
                try await client.call(RoutingStage.who, $0, of: "api", at: $1)
            }
            let owners = try await [who("ann"), who("bob"), who.receive("ann")]
            #expect(owners == ["one", "two", "one"])
            let problem = await #expect(throws: Problem.self) { try await who.receive("bob") }
            #expect(problem?.status == 503)
        }
    }

    @Test func `a call to several partitions fails only if all of them fail`() async throws {
        try await stage.start("one", RoutingStage.partition(1, keys: "ann"))
        try await stage.start("two", RoutingStage.partition(2, keys: "bob"), onCall: { throw Problem.notFound("No.") })
        let (numbers, isComplete) = stage.directory.partitions(of: "api")
        #expect(numbers == [1, 2] && !isComplete)
        func call(_ numbers: [Int]) async throws -> [String] {
            try await stage.client().callEach(
                RoutingStage.who, "", of: "api", partitions: numbers, timeout: .seconds(30))
        }
        #expect(try await call(numbers) == ["one"])
        await #expect(throws: Problem.self) { try await call([2]) }
    }
}
