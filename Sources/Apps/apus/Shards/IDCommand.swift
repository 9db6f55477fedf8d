import ApusCoordination
import ApusEtcd
import ApusSharding
import ArgumentParser
import Logging

struct IDCommand: CtlLeaf {
    static let configuration = CommandConfiguration(
        commandName: "id", abstract: "Print new global IDs, which sort by time.")

    @Option(help: "How many.") var count: UInt = 1
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlSession) async throws {
        let ids = IDGenerator(store: EtcdStore(session.client, logger: .quiet))
        do {
            for _ in 0..<count { print(try await ids.next().rawValue) }
        } catch {
            throw CtlFailure(.error, "no worker number: \((error as? CoordinationError)?.message ?? "\(error)")")
        }
    }
}
