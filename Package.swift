// swift-tools-version: 6.2
// The modules of docs/concepts/architecture.md, area by area. A module may use only those that are listed before it,
// and only those of its own layer or a lower one; `House` rejects anything else.

import Foundation
import PackageDescription

enum Layer: Int { case cores, platform, adapters, apps }

/// scripts/build sets this for a build of Apus itself. The build of an application never has it.
let isDevelopment: Bool = Context.environment["APUS_DEVELOPMENT"] == "1"
let includesBenchmarks: Bool = Context.environment["APUS_BENCHMARKS"] == "1"

let languageSettings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]
let settings: [SwiftSetting] = languageSettings + (isDevelopment ? [.treatAllWarnings(as: .error)] : [])

/// Nearly every test spends time in checksums, bcrypt or the SQL layer, so those are optimized. Their assertions stay.
let optimizedForTests: [SwiftSetting] =
    isDevelopment ? [.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug))] : []

/// The run-time checks of exclusive access take a twentieth of a proxy's time. Debug builds, and so all tests, keep them.
/// Since tools version 6.2, a dependency may have such flags.
let uncheckedAccess: SwiftSetting = .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))

/// The settings of single modules. Channels needs `Builtin` for Task+Immediate.swift.
let moreSettings: [String: [SwiftSetting]] = [
    "Channels": [.enableExperimentalFeature("BuiltinModule")], "Gateway": [uncheckedAccess],
    "HTTP": [uncheckedAccess], "Primitives": optimizedForTests, "Storage": optimizedForTests, "SQL": optimizedForTests,
    "Bcrypt": optimizedForTests,
]

/// The modules that are library products. docs/reference/public-api.md lists the same ones.
let publicModules: Set<String> = [
    "App", "Testing", "Cluster", "Stock", "Primitives", "Channels", "Resilience", "Placement", "Observability", "JSON",
    "HTTP", "GRPC", "Security", "KV", "Coordination", "Config", "Etcd", "Hosting", "RPC", "OTLP", "SQL", "Postgres",
    "PostgresStore", "Sharding", "Cache", "Redis", "Consistency", "CRDT", "Cassandra", "Transactions", "Participants",
    "Messaging", "RabbitMQ", "PostgresBroker", "ConfigBus", "Sites", "Raft", "Node", "ControlPlane", "Agreement",
    "Dialects", "Anomaly", "Deployment", "Kubernetes", "Gateway", "Mesh", "Identity", "Fleet", "Device", "Edge",
]

/// A product of a package that Apus uses; docs/internals/dependencies.md says why each is there.
struct Library {
    let dependency: Target.Dependency

    init(_ product: String, _ package: String) {
        dependency = .product(name: product, package: package)
    }

    static let argumentParser = Library("ArgumentParser", "swift-argument-parser")
    static let asyncAlgorithms = Library("AsyncAlgorithms", "swift-async-algorithms")
    static let asyncHTTPClient = Library("AsyncHTTPClient", "async-http-client")
    static let deque = Library("DequeModule", "swift-collections")
    static let heap = Library("HeapModule", "swift-collections")
    static let configuration = Library("Configuration", "swift-configuration")
    static let crypto = Library("Crypto", "swift-crypto")
    static let cryptoExtras = Library("CryptoExtras", "swift-crypto")
    static let grdb = Library("GRDB", "GRDB.swift")
    static let sqlite = Library("GRDBSQLite", "GRDB.swift")
    static let httpTypes = Library("HTTPTypes", "swift-http-types")
    static let hummingbird = Library("Hummingbird", "hummingbird")
    static let jwtKit = Library("JWTKit", "jwt-kit")
    static let lifecycle = Library("ServiceLifecycle", "swift-service-lifecycle")
    static let logging = Library("Logging", "swift-log")
    static let metrics = Library("Metrics", "swift-metrics")
    static let nioConcurrency = Library("NIOConcurrencyHelpers", "swift-nio")
    static let nioCore = Library("NIOCore", "swift-nio")
    static let nioEmbedded = Library("NIOEmbedded", "swift-nio")
    static let nioHTTP1 = Library("NIOHTTP1", "swift-nio")
    static let nioHTTPTypes = Library("NIOHTTPTypes", "swift-nio-extras")
    static let nioPosix = Library("NIOPosix", "swift-nio")
    static let nioSSL = Library("NIOSSL", "swift-nio-ssl")
    static let nioTLS = Library("NIOTLS", "swift-nio")
    static let protobuf = Library("SwiftProtobuf", "swift-protobuf")
    static let swiftASN1 = Library("SwiftASN1", "swift-asn1")
    static let tracing = Library("Tracing", "swift-distributed-tracing")
    static let x509 = Library("X509", "swift-certificates")
    static let yams = Library("Yams", "Yams")
}

/// Collects the targets and keeps the arrows between them pointing one way.
struct House {
    private(set) var targets: [Target] = []
    private(set) var products: [Product] = []
    private var layers: [String: Layer] = [:]
    private var systems: Set<String> = []
    private var directory: String = ""

    /// Sets the directory that holds the targets declared from here on.
    mutating func enter(_ directory: String) { self.directory = directory }

    mutating func core(_ name: String, on modules: [String] = [], using libraries: [Library] = []) {
        add(name, in: .cores, on: modules, using: libraries)
    }

    mutating func platform(_ name: String, on modules: [String], using libraries: [Library] = []) {
        add(name, in: .platform, on: modules, using: libraries)
    }

    mutating func adapter(_ name: String, on modules: [String], using libraries: [Library] = []) {
        add(name, in: .adapters, on: modules, using: libraries)
    }

    /// A library of the system; its module map names the header.
    mutating func system(_ name: String) {
        targets.append(.systemLibrary(name: name, path: "\(directory)/\(name)"))
        systems.insert(name)
    }

    /// A library in C that a module links.
    mutating func clang(_ name: String) {
        targets.append(.target(name: name, path: "\(directory)/\(name)"))
        systems.insert(name)
    }

    /// A module that only apps use. It has no product, and sees only public API.
    mutating func library(_ name: String, on modules: [String], using libraries: [Library] = []) {
        check(name, in: .apps, on: modules)
        layers[name] = .apps
        targets.append(
            .target(
                name: "Apus\(name)", dependencies: dependencies(modules, libraries), path: "\(directory)/\(name)",
                packageAccess: false, swiftSettings: settings))
    }

    /// An app: a module, and the executable `product` that starts it. Without `packageAccess`, it sees only public API.
    mutating func app(
        _ name: String, product: String, packageAccess: Bool = true, on modules: [String],
        using libraries: [Library] = [], except files: [String] = []
    ) {
        check(name, in: .apps, on: modules)
        targets.append(
            .executableTarget(
                name: product, dependencies: dependencies(modules, libraries), path: "\(directory)/\(name)",
                exclude: files, packageAccess: packageAccess, swiftSettings: settings))
        products.append(.executable(name: product, targets: [product]))
    }

    /// A program that the documentation shows; it is built with everything else, so that it stays true.
    mutating func example(
        _ name: String, product: String, on modules: [String], using libraries: [Library] = [],
        except files: [String] = []
    ) {
        targets.append(
            .executableTarget(
                name: product, dependencies: dependencies(modules, libraries), path: "\(directory)/\(name)",
                exclude: files, swiftSettings: settings))
    }

    /// Code that several test targets share; it lives beside the tests and ships with no product.
    mutating func support(_ name: String, on modules: [String], using libraries: [Library] = []) {
        targets.append(
            .target(
                name: name, dependencies: dependencies(modules, libraries), path: "\(directory)/\(name)",
                swiftSettings: settings))
    }

    /// A program that tests run as it is, in a build of its own; it lives beside the tests and ships with no product.
    mutating func program(_ name: String, product: String, on modules: [String], using libraries: [Library] = []) {
        targets.append(
            .executableTarget(
                name: product, dependencies: dependencies(modules, libraries), path: "\(directory)/\(name)",
                swiftSettings: settings))
    }

    /// A library in C that is loaded into another process; a product only because nothing else makes a shared object.
    mutating func preloaded(_ name: String) {
        targets.append(.target(name: name, path: "\(directory)/\(name)"))
        products.append(.library(name: name, type: .dynamic, targets: [name]))
    }

    /// The tests of one module; `support` names shared test code, `files` what lies beside the tests and is not compiled.
    mutating func tests(
        _ name: String, on modules: [String], support: [String] = [], using libraries: [Library] = [],
        except files: [String] = []
    ) {
        let shared = support.map { Target.Dependency.target(name: $0) }
        targets.append(
            .testTarget(
                name: "\(name)Tests", dependencies: dependencies(modules, libraries) + shared,
                path: "\(directory)/\(name)Tests", exclude: files, swiftSettings: settings))
    }

    /// Drops every target except the named ones and their dependencies, because SwiftPM builds all tests to run one.
    mutating func keep(only names: [String]) {
        var (kept, pending) = (Set<String>(), names)
        while let name = pending.popLast() {
            guard let target = targets.first(where: { $0.name == name }) else {
                fatalError("APUS_ONLY needs \(name), which is not a target")
            }
            guard kept.insert(name).inserted else { continue }
            for case .targetItem(let dependency, _) in target.dependencies { pending.append(dependency) }
        }
        targets.removeAll { !kept.contains($0.name) }
        products.removeAll { !kept.contains($0.name) }
    }

    private mutating func add(
        _ name: String, in layer: Layer, on modules: [String], using libraries: [Library]
    ) {
        check(name, in: layer, on: modules)
        layers[name] = layer
        if publicModules.contains(name) { products.append(.library(name: "Apus\(name)", targets: ["Apus\(name)"])) }
        targets.append(
            .target(
                name: "Apus\(name)", dependencies: dependencies(modules, libraries),
                path: "\(directory)/\(name)", swiftSettings: settings + moreSettings[name, default: []]))
    }

    private func check(_ name: String, in layer: Layer, on modules: [String]) {
        for module in modules where !systems.contains(module) {
            guard let below = layers[module] else {
                fatalError("\(name) uses \(module), which is not listed before it")
            }
            guard below.rawValue <= layer.rawValue else {
                fatalError("\(name) may not use \(module), a layer above it")
            }
        }
    }

    private func dependencies(_ modules: [String], _ libraries: [Library]) -> [Target.Dependency] {
        modules.map { layers[$0] == nil ? .target(name: $0) : .target(name: "Apus\($0)") } + libraries.map(\.dependency)
    }
}

var house = House()

house.enter("Sources/Base")
house.core("Primitives", using: [.nioConcurrency])
house.core("Channels", on: ["Primitives"], using: [.deque, .heap])
house.core("Resilience", on: ["Primitives", "Channels"], using: [.deque])
house.core("Placement", on: ["Primitives", "Resilience"])
house.core("Patterns", on: ["Primitives"])
house.platform("Text", on: ["Primitives"])
house.platform("CSV", on: ["Text"])
house.platform(
    "Observability", on: ["Primitives", "Channels", "Resilience"], using: [.deque, .logging, .metrics, .tracing])
house.platform("Storage", on: ["Primitives"])
house.platform("Runtime", on: ["Channels", "Primitives", "Resilience"], using: [.lifecycle, .logging])
house.platform("JSON", on: ["Observability", "Primitives", "Resilience", "Text"])
house.platform("Documents", on: ["Patterns", "Storage", "Text"], using: [.yams])

house.enter("Sources/Network")
house.platform("NetErrors", on: ["Primitives"], using: [.nioCore, .nioPosix, .nioSSL])
house.platform(
    "Net", on: ["Primitives", "Text", "Observability", "NetErrors"],
    using: [.asyncHTTPClient, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL])
house.platform("Mail", on: ["Primitives", "Text", "Net"], using: [.nioCore, .nioPosix, .nioSSL])
house.platform("PSK", on: [], using: [.nioCore, .nioSSL])
house.system("CZlib")
house.platform(
    "HTTP", on: ["Primitives", "Resilience", "CZlib", "Text", "Net", "PSK", "Storage"],
    using: [.logging, .nioCore, .nioPosix, .nioSSL, .nioTLS])
house.platform(
    "Security", on: ["Primitives", "Resilience", "Text", "Runtime", "JSON", "Net"],
    using: [.asyncHTTPClient, .crypto, .cryptoExtras, .nioCore, .nioHTTP1, .nioPosix])
house.platform(
    "GRPC", on: ["Primitives", "Resilience", "Placement", "Observability", "HTTP", "Text", "Net"],
    using: [.deque, .lifecycle, .logging, .metrics, .nioCore, .nioPosix, .nioSSL, .nioTLS, .protobuf])

house.enter("Sources/Coordination")
house.core("KV", on: ["Primitives"], using: [.deque])
house.platform("EtcdAPI", on: ["Primitives", "KV", "GRPC"], using: [.protobuf])
house.platform(
    "Coordination",
    on: ["Primitives", "Channels", "Resilience", "KV", "Text", "Storage", "Runtime", "Observability", "Placement"],
    using: [.configuration, .lifecycle, .logging])
house.platform(
    "Config",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "Text", "Storage", "Coordination", "Documents", "Runtime",
        "Observability",
    ], using: [.crypto, .lifecycle, .logging])
house.adapter(
    "Etcd",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "GRPC", "EtcdAPI", "Coordination", "Net", "NetErrors",
        "Observability",
        "Runtime",
    ], using: [.deque, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL, .protobuf])

house.enter("Sources/Services")
house.platform(
    "RPC",
    on: [
        "Primitives", "Channels", "Resilience", "Placement", "Text", "Observability", "GRPC", "Coordination", "HTTP",
        "Patterns", "JSON", "Net",
    ],
    using: [
        .asyncHTTPClient, .deque, .httpTypes, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .protobuf,
    ])
house.platform(
    "OTLP", on: ["Primitives", "Resilience", "Text", "Observability", "GRPC", "HTTP", "JSON", "Net"],
    using: [.asyncHTTPClient, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL, .protobuf])
house.platform(
    "Hosting",
    on: [
        "Primitives", "Channels", "Resilience", "Observability", "HTTP", "GRPC", "Coordination", "RPC", "OTLP", "Net",
        "Runtime", "Placement", "Text",
    ],
    using: [
        .configuration, .crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1,
        .nioHTTPTypes, .nioPosix, .nioSSL,
    ])

house.enter("Sources/Data")
house.core("CRDT", on: ["Primitives"])
house.platform(
    "SQL", on: ["Primitives", "Channels", "Resilience", "Observability", "Storage", "Text"],
    using: [.grdb, .metrics, .sqlite])
house.platform(
    "Sharding",
    on: ["Primitives", "Channels", "Resilience", "Placement", "KV", "SQL", "Coordination", "Runtime", "Observability"],
    using: [.lifecycle, .logging])
house.platform(
    "Cache",
    on: ["Primitives", "Channels", "Resilience", "Placement", "KV", "Coordination", "RPC", "Runtime", "Observability"],
    using: [.deque, .lifecycle, .logging, .metrics])
house.platform(
    "Consistency",
    on: [
        "Primitives", "Resilience", "KV", "CRDT", "SQL", "Coordination", "RPC", "Cache", "HTTP", "Runtime",
        "Observability",
    ], using: [.lifecycle, .logging, .nioCore, .nioPosix])
house.adapter(
    "Postgres", on: ["Primitives", "Resilience", "SQL", "Observability"], using: [.deque, .logging, .metrics])
house.adapter(
    "PostgresStore",
    on: ["Primitives", "Channels", "Resilience", "KV", "SQL", "Postgres", "Coordination", "Observability", "Runtime"],
    using: [.lifecycle, .logging])
house.adapter(
    "Redis", on: ["Primitives", "Channels", "Resilience", "Cache", "Net", "Runtime", "Observability"],
    using: [.deque, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL])
house.adapter(
    "Cassandra", on: ["Primitives", "Resilience", "Consistency", "Net", "Runtime", "Observability"],
    using: [.lifecycle, .logging, .nioCore, .nioPosix, .nioSSL])

house.enter("Sources/Transactions")
house.platform(
    "Messaging",
    on: [
        "Primitives", "Channels", "Resilience", "Text", "Observability", "SQL", "Storage", "RPC", "HTTP", "Runtime",
        "Net",
    ], using: [.deque, .heap, .lifecycle, .logging, .metrics, .nioCore])
house.platform(
    "Transactions", on: ["Primitives", "Channels", "Resilience", "Observability", "SQL", "Storage", "Runtime", "JSON"],
    using: [.deque, .lifecycle, .logging, .metrics])
house.platform(
    "Participants", on: ["Primitives", "Channels", "Resilience", "GRPC", "RPC", "Transactions", "Net"],
    using: [.asyncHTTPClient, .httpTypes, .hummingbird, .nioCore, .nioHTTP1, .protobuf])
house.adapter(
    "RabbitMQ", on: ["Primitives", "Channels", "Resilience", "Messaging", "Net", "Observability"],
    using: [.deque, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL])
house.adapter(
    "PostgresBroker",
    on: ["Primitives", "Channels", "Resilience", "SQL", "Postgres", "Messaging", "Observability"],
    using: [.lifecycle, .logging, .metrics])
house.adapter(
    "ConfigBus",
    on: ["Primitives", "Channels", "Coordination", "Messaging", "Config", "RabbitMQ", "Runtime", "Observability"],
    using: [.lifecycle, .logging])

house.enter("Sources/Sites")
house.core("SiteHealth", on: ["Primitives"])
house.platform(
    "Sites",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "SiteHealth", "Text", "Coordination", "RPC", "Consistency", "PSK",
        "Documents", "Net", "Runtime", "Storage", "Observability", "CRDT",
    ],
    using: [
        .asyncHTTPClient, .crypto, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL, .nioTLS,
    ])
house.system("CDatagrams")
house.platform(
    "DNS", on: ["Primitives", "Channels", "Patterns", "SiteHealth", "Text", "CDatagrams", "Documents", "Net"],
    using: [.lifecycle, .logging, .metrics, .nioCore, .nioPosix])

house.enter("Sources/ControlPlane")
house.core("Raft", on: ["Primitives"], using: [.deque])
house.core("Agreement", on: ["Primitives"])
house.platform("Bcrypt", on: ["Primitives"])
house.platform("Bolt", on: ["Primitives"])
house.platform(
    "Node",
    on: [
        "Primitives", "Channels", "Raft", "Storage", "Net", "NetErrors", "HTTP", "PSK", "Resilience", "Observability",
    ],
    using: [.deque, .lifecycle, .logging, .metrics, .nioCore, .nioPosix, .nioSSL])
house.platform(
    "ControlPlane",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "Raft", "Bcrypt", "Observability", "GRPC", "EtcdAPI", "Storage",
        "Bolt", "Node", "HTTP", "Text", "Runtime", "Net", "JSON", "Security",
    ],
    using: [
        .crypto, .cryptoExtras, .deque, .heap, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL,
        .protobuf,
    ])
house.platform(
    "Dialects",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "Text", "Observability", "GRPC", "Coordination", "Hosting",
        "Config", "DNS", "Documents", "JSON", "Net", "HTTP", "Runtime",
    ],
    using: [
        .asyncHTTPClient, .crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1,
        .nioPosix, .nioSSL, .protobuf,
    ])

house.enter("Sources/Operations")
house.core("PromQL", on: ["Primitives", "Patterns"])
house.core("Anomaly", on: ["Primitives"])
house.core("Healing", on: ["Primitives", "Anomaly"])
house.system("CSpawn")
house.preloaded("ApusFaults")
house.platform(
    "Deployment",
    on: ["Primitives", "Channels", "Text", "CSpawn", "Documents", "Net", "Resilience", "Storage", "Runtime"],
    using: [.asyncHTTPClient, .lifecycle, .nioCore, .nioHTTP1, .nioPosix])
house.platform(
    "Alerting",
    on: [
        "Primitives", "Resilience", "Patterns", "PromQL", "Storage", "Documents", "Net", "Runtime", "Text",
        "Observability", "Mail", "JSON", "Deployment",
    ], using: [.asyncHTTPClient, .crypto, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL])
house.platform(
    "TelemetryStore", on: ["Primitives", "PromQL", "Observability", "Storage", "Runtime"],
    using: [.lifecycle, .logging])
house.platform(
    "Console",
    on: [
        "Primitives", "Resilience", "KV", "PromQL", "Observability", "Coordination", "Hosting", "Config",
        "TelemetryStore", "Alerting", "Text", "GRPC", "OTLP", "HTTP", "JSON", "Net", "Runtime", "Placement", "CSV",
        "RPC", "Transactions", "Messaging",
    ], using: [.asyncHTTPClient, .crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .nioCore, .nioHTTP1])
house.platform(
    "Healer",
    on: [
        "Primitives", "KV", "PromQL", "Healing", "Observability", "Coordination", "Deployment", "Alerting",
        "TelemetryStore", "Console", "Storage", "Documents", "JSON", "Runtime", "Config", "Hosting", "OTLP", "Text",
    ], using: [.lifecycle, .logging])
house.adapter(
    "Kubernetes", on: ["Primitives", "Channels", "Deployment", "Documents", "JSON", "Net", "NetErrors", "Text"],
    using: [.asyncHTTPClient, .nioCore, .nioHTTP1, .nioSSL])

house.enter("Sources/Traffic")
house.core("Traffic", on: ["Primitives", "Resilience", "Placement", "Patterns"])
house.core("Authorization", on: ["Patterns", "Primitives"])
house.system("CEpoll")
house.platform(
    "Identity",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "Security", "GRPC", "Storage", "Coordination", "Net", "Runtime",
        "Observability", "Text",
    ], using: [.crypto, .lifecycle, .logging, .metrics, .nioCore, .nioPosix, .nioSSL, .swiftASN1, .x509])
house.platform(
    "Gateway",
    on: [
        "Primitives", "Resilience", "Placement", "Traffic", "Observability", "HTTP", "Security", "Coordination",
        "Channels", "CEpoll", "Patterns", "JSON", "Net", "Text", "Runtime", "Storage", "Authorization", "KV",
    ],
    using: [
        .asyncHTTPClient, .crypto, .deque, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix, .nioSSL,
        .nioTLS, .swiftASN1, .x509,
    ])
house.platform(
    "GatewayConfig",
    on: [
        "Resilience", "Placement", "Traffic", "Text", "HTTP", "Security", "Coordination", "Gateway", "Observability",
        "Patterns", "Documents", "Primitives", "Authorization", "Channels",
    ], using: [.lifecycle, .logging, .metrics, .nioCore, .nioPosix])
house.platform(
    "Mesh",
    on: [
        "Primitives", "Resilience", "KV", "Patterns", "Authorization", "Security", "Coordination", "HTTP", "RPC",
        "Hosting", "Identity", "Documents", "Runtime", "Observability", "GRPC", "Net", "Text", "JSON",
    ],
    using: [.asyncHTTPClient, .httpTypes, .hummingbird, .lifecycle, .logging, .metrics, .nioCore, .nioHTTP1, .nioPosix])
house.platform(
    "Sidecar",
    on: [
        "Primitives", "Channels", "Placement", "Traffic", "Authorization", "Observability", "HTTP", "Coordination",
        "RPC",
        "Gateway", "GatewayConfig", "Identity", "Mesh", "Deployment", "Hosting",
    ], using: [.lifecycle, .logging, .nioCore, .nioPosix])

house.enter("Sources/Edge")
house.core("Fleet", on: ["Primitives"])
house.platform(
    "Device", on: ["Primitives", "Channels", "Resilience", "Fleet", "Storage", "PSK", "NetErrors", "Runtime"],
    using: [.crypto, .deque, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL])
house.platform(
    "Edge",
    on: ["Primitives", "Channels", "Resilience", "KV", "Fleet", "Coordination", "Device", "Runtime", "Observability"],
    using: [.lifecycle, .logging, .metrics, .nioPosix])

house.enter("Sources/App")
house.adapter(
    "App",
    on: [
        "Primitives", "Channels", "Coordination", "Etcd", "HTTP", "Hosting", "JSON", "KV", "Messaging", "Net", "OTLP",
        "Observability", "Postgres", "RPC", "RabbitMQ", "Resilience", "Runtime", "SQL", "Security", "Storage", "Text",
        "Transactions", "Placement", "PostgresStore", "PostgresBroker", "Cache", "Redis", "Mail",
    ],
    using: [
        .argumentParser, .asyncHTTPClient, .crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .metrics, .nioCore,
        .nioHTTP1, .nioPosix, .nioSSL,
    ])
house.adapter(
    "Cluster",
    on: [
        "App", "Console", "Coordination", "Deployment", "Etcd", "Gateway", "Healer", "Healing", "Identity", "Mesh",
        "Observability", "Patterns", "Primitives", "Security", "Text", "Traffic", "HTTP",
    ], using: [.argumentParser, .lifecycle, .nioCore, .nioPosix])
house.clang("CSimulation")
house.adapter(
    "Testing",
    on: [
        "App", "CSimulation", "CSpawn", "Channels", "Coordination", "Hosting", "KV", "Placement", "Postgres",
        "Primitives",
        "RPC", "Runtime", "SQL",
    ],
    using: [.argumentParser, .httpTypes, .lifecycle, .nioCore, .nioEmbedded, .nioPosix])
house.adapter(
    "Stock", on: ["App", "Channels", "Placement", "Primitives", "Runtime"], using: [.lifecycle, .metrics])

house.enter("Sources/Programs")
house.library("ShopValues", on: ["Security", "SQL", "Text"])
house.library("ShopImport", on: ["CSV", "Primitives", "Security", "ShopValues", "Text"])
house.library(
    "ShopLoad", on: ["Primitives", "Channels", "Resilience", "Text", "HTTP", "Security", "RPC", "Deployment", "App"],
    using: [.argumentParser, .nioCore, .nioPosix])
house.app(
    "Shop", product: "shop", packageAccess: false,
    on: [
        "Primitives", "Channels", "Resilience", "KV", "Text", "Observability", "SQL", "Coordination", "RPC", "Hosting",
        "Gateway", "Transactions", "Etcd", "Postgres", "Messaging", "Security", "HTTP", "Cache", "Redis", "Console",
        "Deployment", "Healing", "Healer", "Identity", "Mesh", "Sharding", "CRDT", "Consistency", "SiteHealth", "Sites",
        "Runtime", "App", "Cluster", "Placement", "CSV", "PromQL", "ShopImport", "ShopLoad", "ShopValues", "Stock",
    ],
    using: [
        .argumentParser, .asyncHTTPClient, .crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .metrics, .nioCore,
        .nioHTTP1,
    ], except: ["contract.json"])
house.app(
    "apus", product: "apus",
    on: [
        "Primitives", "Channels", "GRPC", "EtcdAPI", "Text", "Observability", "ControlPlane", "Etcd", "Resilience",
        "KV", "Coordination", "Messaging", "Hosting", "Config", "Dialects", "Console", "RabbitMQ", "ConfigBus", "HTTP",
        "Gateway", "GatewayConfig", "Raft", "Agreement", "Patterns", "Alerting", "OTLP", "TelemetryStore", "Anomaly",
        "Deployment", "Kubernetes", "Healing", "Healer", "Security", "Identity", "Authorization", "Mesh", "Sidecar",
        "SQL", "Postgres", "Sharding", "Consistency", "SiteHealth", "Sites", "DNS", "Edge", "Storage", "Documents",
        "Net", "Runtime", "App", "Cluster", "Traffic", "CSV", "PromQL", "PostgresStore",
    ],
    using: [
        .argumentParser, .crypto, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL, .protobuf, .swiftASN1, .x509,
        .yams,
    ])

house.enter("Examples")
house.example("Hello", product: "hello", on: ["Hosting"], using: [.hummingbird])
house.example(
    "Meshed", product: "meshed", on: ["Coordination", "RPC", "Hosting", "Mesh", "Etcd"],
    using: [.hummingbird, .logging])
house.example("Tickets", product: "tickets", on: ["App"])
house.example("Bank", product: "bank", on: ["App", "Coordination"])
house.example("Courses", product: "courses", on: ["App"], except: ["contract.json"])
house.example("Conduit", product: "conduit", on: ["App"])
house.example("Arith", product: "arith", on: ["RPC", "Hosting"])
house.example(
    "Counter", product: "counter", on: ["Primitives", "Raft", "Node", "RPC", "Hosting"],
    using: [.argumentParser, .hummingbird, .logging])
house.example("Greeter", product: "greeter", on: ["GRPC"], using: [.protobuf])
house.example("Messages", product: "messages", on: ["Messaging", "RabbitMQ"], using: [.lifecycle, .logging])
house.example("Notes", product: "notes", on: ["Primitives", "Consistency", "Cassandra"])
house.example("Vehicle", product: "vehicle", on: ["Resilience", "Device"])
house.example("Channels", product: "channels", on: ["Primitives", "Channels"])

house.enter("Tests/Support")
house.support("TestSupport", on: ["Primitives", "Channels"], using: [.logging, .nioCore, .nioPosix, .nioSSL])
house.support("TestTiers", on: [])
house.support("SQLConformance", on: ["Primitives", "SQL"])
house.support("DiskSimulation", on: ["Primitives", "Storage"])
house.support("CoordinationConformance", on: ["Primitives", "KV", "Coordination", "TestSupport"])
house.support("ConsistencyConformance", on: ["Primitives", "Consistency", "TestSupport"])

house.enter("Tests/Simulation")
house.support("RaftSimulation", on: ["Primitives", "Raft"])
house.program("Simulate", product: "simulate", on: ["Primitives", "RaftSimulation"], using: [.argumentParser])
house.support("HealingModel", on: ["Primitives", "Healing"])
house.support(
    "EdgeSimulation", on: ["Primitives", "Resilience", "Fleet", "Device"], using: [.nioCore])
house.program(
    "EdgeFleet", product: "edge-fleet",
    on: ["Primitives", "Resilience", "Observability", "Storage", "Edge", "EdgeSimulation", "TestSupport"],
    using: [.argumentParser, .logging])

house.enter("Tests/Programs")
house.program("ChannelsStress", product: "channels-stress", on: ["Primitives", "Channels"])
house.program("ClusterTickets", product: "cluster-tickets", on: ["App", "Cluster"])
house.program("Crowded", product: "crowded", on: ["App", "Channels", "Primitives"])
house.program("Depot", product: "depot", on: ["App"])
house.program("ShardMover", product: "shard-mover", on: ["SQL", "Sharding", "Postgres"])
house.program("TransactionHistory", product: "transaction-history", on: ["Primitives", "SQL", "Postgres"])
house.program(
    "MessageWorker", product: "message-worker",
    on: ["Channels", "Resilience", "SQL", "Messaging", "Postgres", "RabbitMQ"])
house.program(
    "LockHolder", product: "lock-holder",
    on: ["Primitives", "KV", "SQL", "Coordination", "Messaging", "Config", "Etcd", "Postgres"], using: [.logging])
// SwiftPM loads only the targets that the products of a dependency need, and scripts/install copies no tests.
if FileManager.default.fileExists(atPath: "\(Context.packageDirectory)/Tests") {
    house.preloaded("AttackClock")
}
house.program(
    "ParserFuzz", product: "parser-fuzz",
    on: [
        "Primitives", "Patterns", "CSV", "JSON", "HTTP", "RPC", "Redis", "Cassandra", "Messaging", "RabbitMQ",
        "SiteHealth", "DNS", "PromQL",
    ], using: [.logging, .nioCore, .nioEmbedded])
house.program(
    "ParserWork", product: "parser-work",
    on: [
        "Patterns", "Authorization", "PromQL", "Text", "Observability", "HTTP", "Security", "Coordination", "RPC",
        "Gateway", "Config", "DNS", "Dialects", "Alerting", "Console", "Redis", "Cassandra", "RabbitMQ", "Documents",
        "CSV",
    ], using: [.nioCore])

house.enter("Benchmarks/Data/shards")
house.program("ShardBenchmark", product: "shard-benchmark", on: ["SQL", "Sharding", "Postgres"])

house.enter("Benchmarks/Operations/anomaly")
house.support("NAB", on: ["Primitives"])
house.program("AnomalyBenchmark", product: "anomaly-benchmark", on: ["Primitives", "Anomaly", "NAB"])

house.enter("Benchmarks/Operations/healing")
house.program("QuietDay", product: "quiet-day", on: ["HealingModel"])

// These compare Apus with its peers. Only `make bench` asks for them.
if includesBenchmarks {
    house.enter("Benchmarks/Support")
    house.clang("Allocations")
    house.enter("Benchmarks/Base/channels")
    house.program("Program", product: "channel-benchmark", on: ["Allocations", "Channels"], using: [.asyncAlgorithms])
    house.enter("Benchmarks/Base/resilience")
    house.program("Program", product: "resilience-benchmark", on: ["Allocations", "Primitives", "Resilience"])
    house.enter("Benchmarks/Network/grpc")
    house.program("Program", product: "grpc-benchmark", on: ["GRPC", "Primitives"], using: [.nioCore, .nioPosix])
    house.enter("Benchmarks/Services/rpc")
    house.program(
        "Program", product: "rpc-benchmark", on: ["Coordination", "GRPC", "Hosting", "Observability", "RPC"],
        using: [.logging, .nioCore, .nioPosix, .protobuf])
    house.enter("Benchmarks/Data/cache")
    house.program(
        "Program", product: "cache-benchmark", on: ["Cache", "Primitives", "Redis"], using: [.nioCore, .nioPosix])
    house.enter("Benchmarks/Data/sql")
    house.program("Program", product: "sql-benchmark", on: ["Postgres", "SQL"])
    house.enter("Benchmarks/Transactions/messages")
    house.program("Program", product: "message-benchmark", on: ["Messaging", "RabbitMQ"])
    house.enter("Benchmarks/Transactions/transactions")
    house.program(
        "Program", product: "transaction-benchmark", on: ["Channels", "Postgres", "Primitives", "SQL", "Transactions"],
        using: [.logging])
    house.enter("Benchmarks/ControlPlane/raft")
    house.program(
        "Program", product: "raft-benchmark", on: ["Node", "Primitives", "Raft"],
        using: [.logging, .nioCore, .nioPosix])
    house.enter("Benchmarks/ControlPlane/raftlog")
    house.program("Program", product: "raftlog", on: ["Node", "Primitives", "Raft"])
    house.enter("Benchmarks/Traffic/gateway")
    house.program("Program", product: "hello-benchmark", on: ["HTTP", "Hosting"], using: [.hummingbird])
    house.enter("Benchmarks/Programs/features")
    house.program("Program", product: "feature-benchmark", on: ["App", "Primitives"])
}

house.enter("Tests/Base")
house.tests("Primitives", on: ["Primitives"])
house.tests("Channels", on: ["Primitives", "Channels"], support: ["TestSupport", "TestTiers"])
house.tests("ChannelsExamples", on: ["channels", "Primitives", "Channels"], support: ["TestSupport"])
house.tests("Resilience", on: ["Primitives", "Resilience"], support: ["TestSupport"])
house.tests("Text", on: ["Text", "Primitives"])
house.tests("CSV", on: ["CSV", "Text"])
house.tests("Placement", on: ["Primitives", "Resilience", "Placement"], support: ["TestSupport"])
house.tests(
    "Observability", on: ["Primitives", "Resilience", "Observability"], support: ["TestSupport"],
    using: [.logging, .metrics])
house.tests("Runtime", on: ["Primitives", "Resilience", "Runtime"], support: ["TestSupport"], using: [.logging])
house.tests("JSON", on: ["JSON", "Primitives"], support: ["TestSupport"])

house.enter("Tests/Network")
house.tests("Mail", on: ["Mail"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Net", on: ["Net", "Primitives"], support: ["TestSupport", "TestTiers"],
    using: [.asyncHTTPClient, .nioCore, .nioHTTP1, .nioPosix, .nioSSL])
house.tests(
    "GRPC", on: ["greeter", "Primitives", "Resilience", "Placement", "Observability", "GRPC", "HTTP"],
    support: ["TestSupport", "TestTiers"],
    using: [.lifecycle, .logging, .nioCore, .nioHTTP1, .nioPosix, .nioSSL, .protobuf])
house.tests(
    "HTTP", on: ["Primitives", "HTTP"], support: ["TestSupport", "TestTiers"], using: [.nioCore])
house.tests(
    "Security", on: ["Primitives", "Resilience", "Security", "Text"], support: ["TestSupport", "TestTiers"],
    using: [.crypto])

house.enter("Tests/Coordination")
house.tests("KV", on: ["Primitives", "KV"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Coordination", on: ["Primitives", "Resilience", "KV", "Storage", "Coordination"],
    support: ["CoordinationConformance", "DiskSimulation", "TestSupport"],
    using: [.configuration, .lifecycle, .logging])

house.enter("Tests/Services")
house.tests(
    "RPC",
    on: ["arith", "Primitives", "Resilience", "Placement", "Coordination", "Observability", "GRPC", "RPC", "Hosting"],
    support: ["TestSupport", "TestTiers"], using: [.logging, .nioCore, .nioHTTP1, .nioPosix, .protobuf])
house.tests(
    "Hosting",
    on: ["hello", "Primitives", "Resilience", "KV", "Coordination", "Observability", "GRPC", "RPC", "Hosting", "HTTP"],
    support: ["TestSupport", "TestTiers"],
    using: [.configuration, .hummingbird, .lifecycle, .logging, .nioCore, .nioPosix])
house.tests(
    "OTLP",
    on: [
        "Primitives", "Resilience", "Observability", "SQL", "Coordination", "RPC", "OTLP", "Messaging", "Hosting",
        "Transactions", "Postgres",
    ],
    support: ["TestSupport", "TestTiers"], using: [.hummingbird, .lifecycle, .logging, .metrics, .tracing])

house.enter("Tests/Data")
house.tests(
    "SQL", on: ["Primitives", "Resilience", "SQL"], support: ["SQLConformance", "TestSupport"], using: [.grdb])
house.tests(
    "Postgres", on: ["transaction-history", "Primitives", "Resilience", "Observability", "SQL", "Postgres"],
    support: ["SQLConformance", "TestSupport", "TestTiers"],
    using: [.logging], except: ["Mutations", "cut_commit.py", "faulty_proxy.py"])
house.tests(
    "Sharding",
    on: [
        "shard-mover", "Primitives", "Channels", "Resilience", "KV", "SQL", "Coordination", "Sharding", "Transactions",
        "Postgres",
    ], support: ["TestSupport", "TestTiers"], using: [.logging])
house.tests(
    "Cache", on: ["Primitives", "Channels", "Resilience", "KV", "Coordination", "RPC", "Messaging", "Cache", "Redis"],
    support: ["TestSupport", "TestTiers"], using: [.lifecycle, .logging], except: ["Stores/peer.py"])
house.tests("CRDT", on: ["Primitives", "CRDT"], support: ["TestSupport"])
house.tests(
    "Consistency",
    on: [
        "Primitives", "Resilience", "CRDT", "SQL", "Coordination", "RPC", "Cache", "Consistency", "Etcd", "Postgres",
        "Redis",
    ],
    support: ["ConsistencyConformance", "TestSupport", "TestTiers"], using: [.logging, .nioCore, .nioPosix])
house.tests(
    "Cassandra", on: ["notes", "Primitives", "Resilience", "Consistency", "Cassandra"],
    support: ["ConsistencyConformance", "TestSupport", "TestTiers"], using: [.logging, .nioCore])
house.tests(
    "PostgresStore", on: ["Primitives", "KV", "SQL", "Postgres", "Coordination", "PostgresStore"],
    support: ["CoordinationConformance", "TestSupport", "TestTiers"], using: [.lifecycle, .logging])
house.tests(
    "Redis", on: ["Primitives", "Channels", "Redis"], support: ["TestSupport", "TestTiers"], using: [.logging])

house.enter("Tests/Transactions")
house.tests(
    "Messaging",
    on: [
        "messages", "message-worker", "Primitives", "Channels", "Resilience", "SQL", "Storage", "Coordination",
        "Messaging", "Postgres", "RabbitMQ", "Hosting", "Observability", "PostgresBroker",
    ],
    support: ["DiskSimulation", "TestSupport", "TestTiers"], using: [.lifecycle, .logging, .nioCore, .nioPosix])
house.tests(
    "Transactions", on: ["Primitives", "Channels", "Resilience", "Observability", "SQL", "Transactions", "Postgres"],
    support: ["TestSupport", "TestTiers"],
    using: [.lifecycle, .logging, .metrics])
house.tests("Barrier", on: ["Primitives", "SQL", "Transactions", "Postgres"], support: ["TestSupport", "TestTiers"])
house.tests(
    "TwoPhase", on: ["Primitives", "Channels", "Resilience", "Observability", "SQL", "Transactions", "Postgres"],
    support: ["TestSupport", "TestTiers"],
    using: [.logging, .metrics])
house.tests(
    "Participants",
    on: [
        "Primitives", "Resilience", "SQL", "Coordination", "GRPC", "RPC", "Hosting", "Transactions", "Participants",
        "Channels", "Messaging", "Observability", "Postgres", "Runtime",
    ], support: ["TestSupport", "TestTiers"], using: [.httpTypes, .hummingbird, .logging, .nioCore, .protobuf])
house.tests(
    "Workflow", on: ["Primitives", "Channels", "Resilience", "SQL", "Transactions", "Postgres", "Observability"],
    support: ["TestSupport", "TestTiers"], using: [.lifecycle, .logging, .metrics],
    except: ["Histories", "Runner/Mutations"])

house.enter("Tests/Sites")
house.tests("SiteHealth", on: ["Primitives", "SiteHealth"], support: ["TestSupport"], using: [.heap])
house.tests(
    "DNS", on: ["Primitives", "Channels", "SiteHealth", "DNS", "Documents", "Observability"], support: ["TestSupport"],
    using: [.nioCore])

house.enter("Tests/ControlPlane")
house.tests("Raft", on: ["Primitives", "Raft"], support: ["TestSupport"], except: ["Transcripts"])
house.tests(
    "RaftSimulation", on: ["simulate", "Primitives", "Raft"], support: ["RaftSimulation", "TestSupport", "TestTiers"],
    except: ["Mutations"])
house.tests(
    "Agreement", on: ["Primitives", "Agreement"], support: ["TestSupport", "TestTiers"], except: ["Mutations"])
house.tests(
    "Node", on: ["counter", "Primitives", "Raft", "Storage", "Node"],
    support: ["DiskSimulation", "TestSupport", "TestTiers"],
    using: [.logging, .nioCore, .nioPosix, .nioSSL, .lifecycle])
house.tests(
    "ControlPlane", on: ["Primitives", "KV", "Raft", "GRPC", "EtcdAPI", "Bolt", "Node", "ControlPlane"],
    support: ["DiskSimulation", "TestSupport", "TestTiers"],
    using: [.lifecycle, .logging, .nioCore, .nioEmbedded, .nioHTTP1, .nioPosix, .protobuf])
house.tests("Bcrypt", on: ["Primitives", "Bcrypt"])
house.tests("Bolt", on: ["Primitives", "Bolt"], support: ["TestSupport"])

house.enter("Tests/Operations")
house.tests("Healing", on: ["Primitives", "Healing"], support: ["HealingModel", "TestSupport"])
house.tests("Anomaly", on: ["Primitives", "Anomaly"], support: ["NAB", "TestSupport"])
house.tests(
    "TelemetryStore", on: ["Primitives", "PromQL", "Observability", "Storage", "TelemetryStore"],
    support: ["TestSupport"], using: [.logging])
house.tests(
    "Console",
    on: [
        "Primitives", "Channels", "Observability", "GRPC", "Coordination", "RPC", "OTLP", "Hosting", "Config",
        "TelemetryStore", "Alerting", "Console", "KV", "PromQL", "HTTP",
    ], support: ["TestSupport", "TestTiers"], using: [.hummingbird, .logging, .nioCore])
house.tests(
    "Healer",
    on: [
        "Primitives", "KV", "Healing", "Observability", "Coordination", "Hosting", "Config", "TelemetryStore",
        "Console", "Healer", "Storage", "Deployment",
    ], support: ["TestSupport"], using: [.lifecycle, .logging])
house.tests(
    "Alerting", on: ["Primitives", "Resilience", "PromQL", "Alerting", "Documents", "JSON"],
    support: ["TestSupport", "TestTiers"],
    using: [.logging], except: ["Files"])
house.tests("PromQL", on: ["Primitives", "PromQL"], support: ["TestSupport", "TestTiers"])

house.enter("Tests/Traffic")
house.tests(
    "Gateway",
    on: [
        "Primitives", "Resilience", "KV", "Placement", "Coordination", "Observability", "Traffic", "HTTP", "Gateway",
        "Channels", "Text", "Security",
    ], support: ["TestSupport", "TestTiers"], using: [.lifecycle, .logging, .nioCore, .nioPosix])
house.tests("Traffic", on: ["Primitives", "Patterns", "Traffic"])
house.tests(
    "GatewayConfig",
    on: [
        "Primitives", "Resilience", "Traffic", "Coordination", "Gateway", "GatewayConfig", "Observability", "Security",
        "RPC", "Hosting", "Documents", "Config", "GRPC", "HTTP", "Runtime", "Mesh", "Text",
    ], support: ["TestSupport", "TestTiers"],
    using: [.crypto, .hummingbird, .lifecycle, .logging, .nioCore, .nioHTTP1, .nioPosix, .nioSSL])
house.tests(
    "Mesh",
    on: [
        "Primitives", "Resilience", "KV", "Authorization", "Security", "Coordination", "Mesh", "Etcd", "Observability",
        "RPC", "Hosting", "Identity", "Documents", "Runtime", "GRPC", "Text",
    ], support: ["TestSupport", "TestTiers"],
    using: [.crypto, .httpTypes, .hummingbird, .lifecycle, .logging, .nioCore],
    except: ["Examples.txt"])
house.tests(
    "Identity",
    on: [
        "Primitives", "Channels", "Resilience", "KV", "HTTP", "Security", "GRPC", "Coordination", "Identity", "Runtime",
    ], support: ["TestSupport", "TestTiers"],
    using: [.crypto, .heap, .lifecycle, .logging, .nioCore, .nioPosix, .nioSSL, .swiftASN1, .x509], except: ["Programs"]
)

house.enter("Tests/Edge")
house.tests("Fleet", on: ["Primitives", "Resilience", "Fleet", "Device"], support: ["EdgeSimulation", "TestSupport"])
house.tests(
    "Edge", on: ["Primitives", "Resilience", "Storage", "Coordination", "Device", "Edge"],
    support: ["EdgeSimulation", "DiskSimulation", "TestSupport"], using: [.logging])

house.enter("Tests/App")
house.tests(
    "App",
    on: [
        "App", "Config", "Coordination", "Messaging", "Postgres", "Primitives", "RPC", "Runtime", "SQL", "Security",
        "Testing", "Channels", "KV", "Placement", "Console", "TelemetryStore", "Etcd", "PostgresStore",
        "PostgresBroker", "Observability", "GRPC", "HTTP", "Text", "Cache", "Mail", "Stock",
    ], support: ["SQLConformance", "TestSupport", "TestTiers"],
    using: [.argumentParser, .crypto, .cryptoExtras, .httpTypes, .lifecycle, .logging, .nioCore, .nioPosix])
house.tests(
    "Example", on: ["bank", "conduit", "courses", "Testing"], support: ["TestSupport", "TestTiers"], using: [.httpTypes]
)

house.enter("Tests/System")
house.tests(
    "Tutorial",
    on: [
        "tickets", "cluster-tickets", "depot", "apus", "Testing", "App", "Cluster", "Coordination", "Gateway",
        "Primitives", "HTTP",
    ], support: ["TestSupport", "TestTiers"],
    using: [.argumentParser, .lifecycle])
house.tests("Dev", on: ["tickets", "apus", "Cluster", "Patterns", "Storage"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Etcd", on: ["apus", "Primitives", "KV", "GRPC", "EtcdAPI", "Coordination", "Etcd"],
    support: ["CoordinationConformance", "TestSupport", "TestTiers"], using: [.logging, .protobuf])
house.tests(
    "Sites",
    on: [
        "apus", "Primitives", "Resilience", "KV", "CRDT", "SiteHealth", "SQL", "Coordination", "RPC", "Consistency",
        "Sites", "Etcd", "PSK", "Config",
    ], support: ["TestSupport", "TestTiers"], using: [.lifecycle, .logging, .nioCore, .nioHTTP1, .nioPosix])
house.tests(
    "Shop",
    on: [
        "shop", "apus", "Primitives", "Channels", "Resilience", "KV", "Observability", "SQL", "Coordination", "RPC",
        "Hosting", "Gateway", "Transactions", "Messaging", "Security", "Console", "Deployment", "Consistency", "Sites",
        "Storage", "Postgres", "Runtime", "App", "Cluster", "Etcd", "Placement", "Testing", "ShopImport",
        "ShopLoad", "Stock", "HTTP", "CRDT", "CSV", "Text", "Traffic",
    ], support: ["TestSupport", "TestTiers"],
    using: [
        .argumentParser, .asyncHTTPClient, .crypto, .httpTypes, .jwtKit, .lifecycle, .logging, .nioCore, .nioHTTP1,
        .nioPosix,
    ], except: ["Install/manifests.py"])
house.tests(
    "Config",
    on: [
        "apus", "lock-holder", "Primitives", "Resilience", "KV", "Observability", "Coordination", "Hosting", "Config",
        "Etcd", "RabbitMQ", "ConfigBus", "Postgres", "PostgresStore", "Text",
    ],
    support: ["TestSupport", "TestTiers"], using: [.hummingbird, .lifecycle, .logging])
house.tests(
    "Dialects",
    on: [
        "apus", "Primitives", "Resilience", "KV", "Observability", "GRPC", "Coordination", "RPC", "Hosting", "Config",
        "Dialects", "DNS",
    ],
    support: ["TestSupport", "TestTiers"], using: [.crypto, .hummingbird, .lifecycle, .logging, .nioCore, .nioPosix])
house.tests("ConsoleProgram", on: ["apus", "shop", "hello"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Sidecar",
    on: [
        "apus", "meshed", "Authorization", "Observability", "Coordination", "Identity", "Mesh", "Sidecar", "HTTP",
        "Gateway", "GatewayConfig",
    ], support: ["TestSupport", "TestTiers"], using: [.lifecycle, .logging, .nioCore])
house.tests(
    "Overload", on: ["crowded", "apus", "shop", "Primitives", "Observability"], support: ["TestSupport", "TestTiers"],
    using: [.nioCore, .nioPosix])
house.tests(
    "Listener", on: ["apus", "shop", "tickets", "cluster-tickets", "arith", "counter", "hello", "greeter", "meshed"],
    support: ["TestSupport", "TestTiers"])
house.tests("SiteLab", on: ["apus", "shop"], support: ["TestSupport", "TestTiers"])
house.program(
    "Attack", product: "attack", on: ["Primitives", "Resilience", "KV", "GRPC", "EtcdAPI"],
    using: [.argumentParser, .protobuf])
house.tests("Attack", on: ["attack", "apus"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Apus",
    on: [
        "apus", "Primitives", "Resilience", "Text", "GRPC", "EtcdAPI", "ControlPlane", "Messaging", "HTTP", "Identity",
        "Authorization", "Mesh", "Etcd", "Net", "Deployment", "Observability",
    ], support: ["TestSupport", "TestTiers"], using: [.argumentParser, .logging, .nioCore, .nioSSL, .protobuf])
house.tests(
    "EtcdCompatibility", on: ["apus", "Primitives", "GRPC", "EtcdAPI"], support: ["TestSupport", "TestTiers"],
    using: [.protobuf],
    except: ["Clients"])
house.tests(
    "Deployment", on: ["apus", "Primitives", "Deployment", "JSON", "Kubernetes"],
    support: ["TestSupport", "TestTiers"],
    using: [.asyncHTTPClient, .lifecycle, .logging, .nioHTTP1], except: ["Programs"])
house.tests(
    "Subcommand",
    on: [
        "apus", "vehicle", "edge-fleet", "Consistency", "Coordination", "Edge", "Primitives", "Sites", "Storage",
        "Device", "Documents", "GRPC", "Node", "Text", "Gateway",
    ], support: ["TestSupport", "TestTiers"], using: [.logging])

house.enter("Tests/Repository")
house.tests("ParserWork", on: ["parser-fuzz", "parser-work"], support: ["TestSupport", "TestTiers"])
house.tests(
    "Sample", on: ["apus", "shop", "notes", "App", "Participants", "Testing"], support: ["TestSupport", "TestTiers"],
    using: [.argumentParser])
house.tests("Tidy", on: [], support: ["TestSupport", "TestTiers"])

if let names = Context.environment["APUS_ONLY"], !names.isEmpty {
    house.keep(only: names.split(separator: ",").map(String.init))
}

let package = Package(
    name: "apus",
    platforms: [.macOS(.v26)],
    products: house.products,
    // Each has at most one trait. SwiftPM passes several in a random order, and recompiles the package when that changes.
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.4"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-extras", from: "1.35.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
        .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
        .package(
            url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: ["ConfigurationSupport"]),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/vapor/jwt-kit", from: "5.7.1"),
    ],
    targets: house.targets
)

if includesBenchmarks {
    package.dependencies.append(.package(url: "https://github.com/apple/swift-async-algorithms", from: "1.1.4"))
}
