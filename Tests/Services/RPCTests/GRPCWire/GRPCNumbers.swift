import ApusGRPC
import ApusRPC
import Foundation
import NIOCore
import NIOPosix

/// A service with a method of each kind.
enum GRPCNumbers {
    struct Factors: Codable, Sendable {
        enum CodingKeys: Int, CodingKey {
            case a = 1
            case b
        }
        var a: Int
        var b: Int
    }

    enum Size: Int, Codable, CaseIterable, Sendable { case small, veryLarge }

    /// One of everything that a `.proto` has.
    struct Everything: Codable, Equatable, Sendable {
        struct Part: Codable, Equatable, Sendable {
            var name = ""
            var parts: [Part]? = nil
        }
        var flag = false
        var count: UInt32 = 0
        var ratio = 0.0
        var text = ""
        var bytes = Data()
        var at = Date(timeIntervalSince1970: 0)
        var size = Size.small
        var part = Part()
        var list: [Part] = []
        var map: [String: Part] = [:]
        var grid: [[Int]] = []
        var limit: Int? = nil
        var note: String? = nil
    }

    static let multiply = RPCMethod<Factors, Int>("test.Numbers.Multiply", .safe)
    static let divide = RPCMethod<Factors, Int>("test.Numbers.Divide")
    static let echo = RPCMethod<Everything, Everything>("test.Numbers.Echo", .idempotent)
    static let sum = RPCStreamingMethod<Int, Int>("test.Numbers.Sum", streaming: .input)
    static let count = RPCStreamingMethod<Int, Int>("test.Numbers.Count", streaming: .output)
    static let double = RPCStreamingMethod<Int, Int>("test.Numbers.Double", streaming: .both)

    static let service = RPCService("test.Numbers") { service in
        service.on(multiply) { $0.a * $0.b }
        service.on(divide) { factors in
            guard factors.b != 0 else {
                throw Problem(
                    "division", status: 422, title: "Division by Zero", detail: "b must not be 0: 1 ÷ 0",
                    extensions: ["field": "b", "exact": 9_007_199_254_740_993], headers: ["Retry-After": "7"])
            }
            return factors.a / factors.b
        }
        service.on(echo) { $0 }
        service.on(sum) { numbers, answer in
            var sum = 0
            for try await number in numbers { sum += number }
            try await answer.send(sum)
        }
        service.on(count) { numbers, answers in
            for try await last in numbers {
                for number in 0..<last { try await answers.send(number) }
                return
            }
        }
        service.on(double) { numbers, answers in
            for try await number in numbers { try await answers.send(number * 2) }
        }
    }

    /// Runs `body` beside a server of the service, with reflection.
    static func serving<Value: Sendable>(_ body: @Sendable (_ port: Int) async throws -> Value) async throws -> Value {
        let service = try GRPCService(service)
        let files = try ProtoFiles([Self.service])
        let reflection = try GRPCReflection(services: [service], descriptors: [files.descriptors])
        var settings = GRPCServerSettings()
        settings.eventLoopGroup = MultiThreadedEventLoopGroup.singleton
        let server = GRPCServer(services: [service] + reflection.services, settings: settings)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await server.run() }
            let port = try await server.boundAddress.port!
            let value = try await body(port)
            group.cancelAll()
            return value
        }
    }

    static func calling<Value: Sendable>(
        _ body: @escaping @Sendable (GRPCClient) async throws -> Value
    ) async throws -> Value {
        try await serving { port in try await GRPCClient.with("127.0.0.1:\(port)") { try await body($0) } }
    }
}
