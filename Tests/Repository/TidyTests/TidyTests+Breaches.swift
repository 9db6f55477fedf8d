/// The planted files, each with one breach.
extension TidyTests {
    private static let core = "Sources/Coordination/KV/New.swift"
    static let platform = "Sources/Services/RPC/New.swift"
    private static let test = "Tests/Coordination/KVTests/NewTests.swift"

    static let breaches = imports + clocks + concurrency + sizes + text + replaced + linuxOnly + oldReleases

    private static let oldReleases = [
        Plant("old-release", platform, "/// Nil from version 0.2.0.\n"),
        Plant("old-release", platform, "let message = \"stop v0.3.0 first\"\n"),
        Plant("old-release", platform, "// The files of earlier\n// releases lack it.\n"),
        Plant("old-release", "Sources/Services/RPC/Legacy/New.swift", "// Version 0.1.0 has no TLS.\n"),
        Plant(
            "old-release", line: 2, "Sources/Services/RPC/ApusVersion.swift",
            "static let number = \"0.3.0\"\n// 0.2.0\n"),
        Plant("deprecated", platform, "@available(*, deprecated, renamed: \"B\")\ntypealias A = B\n"),
        Plant(
            "deprecated", "Sources/Services/RPC/Migrations/New.swift", "@available(\n    *, deprecated)\nfunc a() {}\n"),
    ]

    private static let replaced = [
        #"a.lastIndex(of: ":")"#, #"a.lastIndex(of: UInt8(ascii: ":"))"#, #"a.lastIndex { $0 == ":" }"#,
        "inet_pton(AF_INET, a, &b)", "extension Duration {}", "pause = min(pause * 2, limit)",
        "TLSConfiguration.makeClientConfiguration()", "NIOSSLCertificate.fromPEMFile(a)", "ServerBootstrap(group: a)",
        "HTTPClient(configuration: a)", "HTTPClient.shared", "flock(a, LOCK_EX)", "Process()",
        "DispatchQueue(\n label: a)",
        "ServiceGroup(gracefulShutdownSignals: [.sigterm])", "Int64(Date().timeIntervalSince1970 * 1000)",
    ].map { Plant("replaced", platform, $0 + "\n") }

    private static let imports = [
        Plant("core-import", core, "import Foundation\n"),
        Plant("core-import", core, "public import Dispatch\n"),
        Plant("core-import", line: 2, core, "// A lock.\nimport NIOConcurrencyHelpers\n"),
        Plant("core-import", "Sources/Base/Resilience/New.swift", "import Foundation\n"),
        Plant("core-import", line: 2, core, "#if os(Linux)\nimport Glibc\n#endif\n"),
        Plant("core-import", line: 2, "Sources/Base/Primitives/New.swift", "#if os(Linux)\nimport Glibc\n#endif\n"),
        Plant("core-import", "Sources/Base/Primitives/ShortLock.swift", "import Foundation\n"),
        Plant(
            "core-import", line: 2, "Sources/Coordination/KV/ExecutorLoop.swift", "#if os(Linux)\nimport Musl\n#endif\n"
        ),
        Plant("arrow", core, "import ApusRPC\n"),
        Plant("arrow", core, "import ApusLate\n"),
        Plant("arrow", platform, "import ApusGateway\n"),
        Plant("arrow", platform, "@testable import ApusEtcd\n"),
        Plant("arrow", line: 2, "Sources/Coordination/Etcd/New.swift", "import ApusKV\nimport shop\n"),
        Plant("manifest", core, "import ApusResilience\n"),
        Plant("manifest", platform, "import ApusKV\n"),
        Plant("manifest", platform, "import ApusUnknown\n"),
        Plant("manifest", platform, "import NIOCore\n"),
        Plant("manifest", test, "import ApusRPC\n"),
        Plant("manifest", "Tests/Programs/Prove/A.swift", "import ApusRPC\n"),
        Plant("manifest", "Sources/Services/Unlisted/A.swift", "struct A {}\n"),
        Plant("manifest", "Sources/Elsewhere/A.swift", "struct A {}\n"),
        Plant("manifest", "Sources/Services/KV/A.swift", "struct A {}\n"),
        Plant("manifest", "Tests/UnlistedTests/A.swift", "struct A {}\n"),
        Plant("xctest", test, "import XCTest\n"),
        Plant("map", "docs/concepts/architecture.md", PlantedTree.map.replacing(PlantedTree.row("Gateway"), with: "")),
        Plant("file-name", "Sources/Traffic/Gateway/Store.swift", "struct Store {}\n"),
        Plant("main-file", "Sources/Programs/Shop/main.swift", "print(1)\n"),
    ]

    private static let clocks =
        [
            "Date()", "Date(timeIntervalSince1970: 0)", "Date.now", "SystemClock()", "gettimeofday(&t, nil)",
            "clock_gettime(0, &t)", "DispatchTime.now()", "SuspendingClock()", "ContinuousClock.now",
            "NIODeadline.now()",
        ].map { Plant("core-clock", core, "let now = \($0)\n") } + [
            Plant("core-clock", "Sources/Base/Resilience/New.swift", "let now = SuspendingClock.now\n"),
            Plant("core-clock", "Sources/Base/Primitives/ThreadParker.swift", "let now = SuspendingClock.now\n"),
            Plant("core-clock", "Sources/Base/Primitives/New.swift", "clock_gettime(0, &t)\n"),
            Plant("core-clock", line: 3, core, "/* one\n two */\nlet text = \"at \\(Date())\"\n"),
        ]

    private static let concurrency = [
        Plant("async-core", core, "func f() async {}\n"),
        Plant("async-core", core, "let x = await f()\n"),
        Plant("async-core", core, "func f(_ clock: some Clock) {}\n"),
        Plant("async-core", line: 2, core, "func f() {\n    Task { g() }\n}\n"),
        Plant("init-task", line: 3, platform, "class A {\n    init() {\n        Task { g() }\n    }\n}\n"),
        Plant(
            "init-task", line: 3, platform,
            "class A {\n    init?(a: () -> Void = {}) throws {\n Task.detached {}\n    }\n}\n"),
        Plant(
            "init-task", line: 2, platform,
            "class A {\n    init<T>(_: T) where T: P { x = Task<Void, Never> { g() } }\n}\n"),
        Plant("test-sleep", test, "try await Task.sleep(for: .seconds(1))\n"),
        Plant("test-sleep", test, "Thread.sleep(forTimeInterval: 1)\n"),
        Plant("test-sleep", test, "usleep(1)\n"),
        Plant("test-sleep", test, "try await ContinuousClock().sleep(for: .seconds(1))\n"),
        Plant("async-stream", platform, "let s = AsyncStream<Int> { c in c.finish() }\n"),
        Plant("async-stream", platform, "let (s, c) = AsyncStream<[Int]>.makeStream()\n"),
        Plant("async-stream", platform, "let s = AsyncThrowingStream(Int.self) { c in c.finish() }\n"),
        Plant(
            "async-stream", platform, "let (s, c) = AsyncStream.makeStream(of: Int.self, bufferingPolicy: .unbounded)\n"
        ),
        Plant("await-tuple", platform, "group.addTask { (index, await f()) }\n"),
        Plant("await-tuple", platform, "return (name, .success(try await f(1, 2)))\n"),
        Plant("lock", platform, "let lock = NIOLock()\n"),
        Plant("lock", platform, "let lock = NSLock()\n"),
        Plant("empty-catch", platform, "do { try write() } catch {}\n"),
        Plant("locked-closure", platform, "let handler = Locked<(@Sendable (Int) -> Void)?>(nil)\n"),
        Plant("locked-closure", platform, "let all: Locked<[String: () -> Void]> = Locked([:])\n"),
        Plant("locked-closure", platform, "let box = NIOLoopBoundBox<\n    [() -> Void]\n>([], eventLoop: loop)\n"),
        Plant("locked-closure", platform, "let pair = Locked((count: 0, run: { print(1) }))\n"),
        Plant("locked-closure", line: 2, platform, "typealias Run = () -> Void\nlet run = Locked(Run?.none)\n"),
        Plant(
            "locked-closure", line: 6, platform,
            "struct A {\n    typealias Check =\n        () -> Bool\n}\ntypealias Pair = (Int, A.Check?)\n"
                + "let port: Locked<Pair?>\n"),
        Plant("lock", platform, "let box = NIOLockedValueBox(1)\n"),
        Plant("lock", line: 2, platform, "import Synchronization\nlet lock = Mutex<Int>(1)\n"),
        Plant("lock", platform, "queue.sync { f() }\n"),
        Plant("lock", test, "DispatchQueue(label: \"\").sync { f() }\n"),
        Plant("unsafe", platform, "final class A: @unchecked Sendable {}\n"),
        Plant("unsafe", platform, "nonisolated(unsafe) var a = 1\n"),
        Plant("unsafe", line: 3, platform, "// Safe: this one.\nlet a = try! f()\nlet b = try! f()\n"),
        Plant("unsafe", test, "let a = try! f()\n"),
        Plant("unsafe", line: 2, platform, "// Safe:\nlet a: Int = fatalError()\n"),
    ]

    private static let sizes = [
        Plant("long-file", platform, String(repeating: "let a = 1\n", count: 401)),
        Plant("long-file", platform, "// Long because: of it.\n" + String(repeating: "let a = 1\n", count: 800)),
        Plant("long-file", platform, String(repeating: "\n", count: 20) + "// Long because: late.\n" + many(400)),
        Plant(
            "one-type", line: 63, platform, "public struct A {\n\(many(60))}\npublic final class B {\n\(many(60))}\n"),
    ]

    private static let text = [
        Plant("line-end", line: 2, platform, "let a = 1\nlet b = 2 \n"),
        Plant("line-end", platform, "let a = 1\r\n"),
        Plant("line-end", line: 2, "docs/a.md", "# A\n\tcode\n"),
        Plant("line-end", line: 2, "docs/a.md", "# A\nno end"),
        Plant("link", line: 3, "docs/a.md", "# A\n\n[there](nowhere.md)\n"),
        Plant("link", "docs/a.md", "[B](../README.md#b)\n"),
        Plant("to-do", platform, "// TODO: later\n"),
        Plant("to-do", line: 2, "docs/a.md", "# A\nFIXME\n"),
        Plant("to-do", test, "// XXX\n"),
        Plant("words", "README.md", "Written by Claude.\n"),
        Plant("words", "docs/a.md", "As an LLM would.\n"),
        Plant("words", platform, "// As in an earlier session.\n"),
        Plant("words", "Makefile", "# See /work/dev\n"),
    ]

    /// Code that resembles a breach, and that tidy must accept.
    static let permitted = [
        Plant("replaced", platform, "// Process()\nlet a = \"flock(\".lastIndex(of: \"/\")\nlet b = ChildProcess()\n"),
        Plant("replaced", "Sources/Base/Primitives/HostPort.swift", "a.lastIndex(of: \":\")\n"),
        Plant("replaced", test, "Process()\n"),
        Plant("core-import", core, "// import Foundation\nlet a = \"import Foundation\"\n"),
        Plant("core-clock", core, "/// Not `Date()`, not ContinuousClock.\nlet text = \"Date()\"\n"),
        Plant(
            "core-clock", core,
            "let update = #\"a \"quoted\" Date()\"#\nlet more = \"\"\"\n    Date() \"x\"\n    \"\"\"\n"),
        Plant("core-clock", core, "/* outer /* Date() */ Date() */\n"),
        Plant("async-core", core, "enum Kind { case tasks }\n"),
        Plant("manifest", "Tests/Coordination/KVTests/New.swift", "import Foundation\nimport ApusKV\n"),
        Plant(
            "init-task", platform, "class A {\n    init() { self.x = B.init() }\n    func run() { Task { g() } }\n}\n"),
        Plant("init-task", platform, "protocol P {\n    init()\n    func run() { Task { g() } }\n}\n"),
        Plant("async-stream", platform, "func f() -> AsyncStream<Int> {\n    g()\n}\n"),
        Plant(
            "async-stream", platform, "let s = AsyncStream<Int>(bufferingPolicy: .bufferingNewest(1)) { $0.finish() }\n"
        ),
        Plant("async-stream", platform, "let s = AsyncStream(unfolding: { await next() })\n"),
        Plant("await-tuple", platform, "return (await f(1, await g()), { await h() })\n"),
        Plant("lock", platform, "struct Mutex<A> {}\ntry await log.sync()\n"),
        Plant("locked-closure", platform, "struct A { let run: () -> Void }\nlet a = Locked([A(run: {}), A {}])\n"),
        Plant("locked-closure", platform, "func f(_ count: Locked<Int>, _ run: () -> Void) -> Locked<[Int]> {}\n"),
        Plant("test-sleep", test, "try await time.sleep(for: .seconds(1))\n"),
        Plant("unsafe", platform, "let a = try! f()  // Safe: f throws for negative numbers only.\n"),
        Plant(
            "unsafe", platform,
            "/// A.\n// Safe: set once.\n// At the start.\n@usableFromInline\nnonisolated(unsafe) var a = 1\n"),
        Plant("long-file", platform, "// Long because: of it.\n" + many(799)),
        Plant("long-file", platform, many(400)),
        Plant("long-file", "Sources/Services/RPC/New.pb.swift", many(2_000)),
        Plant("one-type", platform, "public struct A {\n\(many(60))}\nstruct B {\n\(many(60))}\npublic enum C {}\n"),
        Plant(
            "link", "docs/a.md",
            "# A b\n[1](#a-b) [2](../Sources) [3](https://a.b/c#d)\n\n```\n[4](no.md)\n```\n"),
        Plant("words", "docs/a.md", "The agent of the user ends its session.\n"),
        Plant("line-end", "docs/empty.md", ""),
    ]

    private static func many(_ lines: Int) -> String {
        String(repeating: "    let a = 1\n", count: lines)
    }
}
