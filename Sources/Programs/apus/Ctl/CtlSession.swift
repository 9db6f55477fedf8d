import ApusEtcd
import ApusEtcdAPI
import ArgumentParser
import Logging

struct CtlSession: Sendable {
    let client: EtcdClient
    let output: CtlOutput
    let settings: EtcdClientSettings

    /// Calls `body` with a separate client for each endpoint of `--endpoints`, or of the whole cluster.
    func eachEndpoint<Value: Sendable>(
        ofCluster: Bool, _ body: (String, EtcdClient) async throws -> Value
    ) async throws -> [Value] {
        let names: [String] = ofCluster ? try await client.memberList().members.flatMap(\.clientUrls) : given
        let each: EtcdClient = ofCluster ? try EtcdClient(names, settings: settings, logger: .quiet) : client
        var values: [Value] = []
        for (endpoint, name) in zip(each.endpoints, names) {
            values.append(try await body(name, each.at(endpoint)))
        }
        if ofCluster { await each.close() }
        return values
    }

    /// The endpoints as they were written.
    let given: [String]
}

protocol CtlLeaf: AsyncParsableCommand {
    var global: GlobalOptions { get }

    func run(_ session: CtlSession) async throws
}

extension CtlLeaf {
    func run() async throws {
        let output = try global.output()
        if try await (self as? any StoreLeaf)?.runOnPostgres(output: output) == true { return }
        let settings = try global.settings()
        let given = global.endpointList
        try await EtcdClient.with(given, settings: settings, logger: .quiet) { client in
            try await run(CtlSession(client: client, output: output, settings: settings, given: given))
        }
    }
}

extension Logger {
    /// Errors are only printed once, at the end.
    static let quiet = Logger(label: "apus.ctl") { _ in SwiftLogNoOpLogHandler() }
}
