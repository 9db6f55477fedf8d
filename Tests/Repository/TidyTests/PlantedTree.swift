import Foundation
import TestSupport

/// A small repository that passes all rules until a test plants a breach in it.
struct PlantedTree {
    struct Report {
        let status: Int32
        /// `file:line: rule` of each breach.
        let breaches: [String]
        let output: String
    }

    private let folder: TemporaryDirectory

    init() throws {
        folder = try TemporaryDirectory()
        for (path, content) in Self.clean { try write(content, to: path) }
    }

    func write(_ content: String, to path: String) throws {
        let url = folder.url.appending(path: path)
        try FileManager.default.createDirectory(
            at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
        try Data(content.utf8).write(to: url)
    }

    func tidy() throws -> Report {
        try Self.tidy(folder.path)
    }

    func lint() throws -> Report {
        _ = try Self.run(["git", "init", folder.path])
        return try Self.run([ForeignProgram.repository.appending(path: "scripts/lint").path(), folder.path])
    }

    /// Runs the repository's own `scripts/tidy`.
    static func tidy(_ arguments: String...) throws -> Report {
        try run(["python3", ForeignProgram.repository.appending(path: "scripts/tidy").path()] + arguments)
    }

    private static func run(_ command: [String]) throws -> Report {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = command
        let pipe = Pipe()
        process.standardOutput = pipe
        process.standardError = FileHandle.nullDevice
        try process.start()
        let output = String(decoding: try pipe.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
        process.waitUntilExit()
        let breaches = output.split(separator: "\n").map { line in
            line.split(separator: ":", maxSplits: 3).prefix(3).joined(separator: ":")
        }
        return Report(status: process.terminationStatus, breaches: breaches, output: output)
    }

    static let map = [
        "Primitives", "Channels", "Resilience", "KV", "Late", "RPC", "Gateway", "Etcd", "Shop",
    ].map(row).joined()

    static func row(_ module: String) -> String {
        "| [`\(module)`](../../Sources) | what it is |\n"
    }

    private static let clean: [(String, String)] = [
        (
            "Package.swift",
            """
            // house.core("Comment") is no module.
            static let logging = Library("Logging", "swift-log")
            static let nioCore = Library("NIOCore", "swift-nio")
            mutating func core(_ name: String) { fatalError() }

            house.enter("Sources/Base")
            house.core("Primitives")
            house.core("Channels", on: ["Primitives"])
            house.core("Resilience", on: ["Primitives"])
            house.enter("Sources/Coordination")
            house.core("KV", on: ["Primitives"])
            house.core("Late", on: ["Primitives"])
            house.adapter("Etcd", on: ["KV"])
            house.enter("Sources/Services")
            house.platform("RPC", on: ["Primitives", "Resilience"], using: [.logging])
            house.enter("Sources/Traffic")
            house.platform(
                "Gateway", on: ["Primitives", "KV"],
                using: [.logging, .nioCore])
            house.enter("Sources/Programs")
            house.app("Shop", product: "shop", on: ["RPC"])
            house.enter("Tests/Support")
            house.support("TestSupport", on: ["Primitives"])
            house.enter("Tests/Coordination")
            house.tests("KV", on: ["KV"], support: ["TestSupport"])
            house.enter("Tests/Programs")
            house.program("Prove", product: "prove", on: ["KV"])
            house.enter("Tests/System")
            house.tests("Shop", on: ["shop"])

            """
        ),
        ("Sources/Base/Primitives/Locked.swift", "public import NIOConcurrencyHelpers\n\nlet lock = NIOLock()\n"),
        (
            "Sources/Base/Primitives/ThreadParker.swift",
            "#if os(Linux)\ninternal import Glibc\n#endif\n\nfunc now() { clock_gettime(0, nil) }\n"
        ),
        ("Sources/Base/Channels/ExecutorThread.swift", "internal import Darwin\n"),
        (
            "Sources/Base/Resilience/Wait.swift",
            "import ApusPrimitives\n\nfunc wait() async { _ = ContinuousClock() }\n"
        ),
        (
            "Sources/Coordination/KV/Store.swift",
            "import ApusPrimitives\nimport OrderedCollections\n\nstruct Store {}\n"
        ),
        ("Sources/Coordination/Late/Late.swift", "struct Late {}\n"),
        ("Sources/Services/RPC/Call.swift", "public import ApusResilience\nimport Logging\nimport Foundation\n"),
        ("Sources/Services/RPC/Migrations/Call+Migration.swift", "// Version 0.1.0 and earlier releases stored it.\n"),
        ("Sources/Programs/Shop/Upgrade/Flags.swift", "// The flags of 0.2.0.\n"),
        ("Sources/Services/RPC/Hosts.swift", "// 10.0.2.0/24, 0.1.0.5\n@available(macOS 26, *)\nstruct Hosts {}\n"),
        ("Sources/Traffic/Gateway/Proxy.swift", "import ApusKV\nimport NIOCore\n"),
        ("Sources/Coordination/Etcd/Etcd.swift", "import ApusKV\n"),
        ("Sources/Programs/Shop/Shop.swift", "import ApusRPC\n\n@main struct Shop {}\n"),
        ("Tests/Support/TestSupport/Poll.swift", "func poll() async throws { try await Task.sleep(for: .zero) }\n"),
        ("Tests/Coordination/KVTests/StoreTests.swift", "import ApusKV\nimport TestSupport\nimport Testing\n"),
        ("Tests/Programs/Prove/Prove.swift", "import ApusKV\n\n@main struct Prove {}\n"),
        ("Tests/System/ShopTests/ShopTests.swift", "@testable import shop\n"),
        ("docs/concepts/architecture.md", map),
        ("Makefile", "test:\n\tswift test\n"),
        ("README.md", "A user agent logs in; its session ends. The shell shows its prompt.\n"),
    ]
}
