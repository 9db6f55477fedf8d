import ApusCoordination
import ApusSharding
import ArgumentParser

struct IDCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "id", abstract: "Print new global IDs, which sort by time.")

    @Option(help: "How many.") var count: UInt = 1
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        let ids = IDGenerator(store: session.store)
        do {
            for _ in 0..<count { print(try await ids.next().rawValue) }
        } catch {
            throw CtlFailure(.error, "no worker number: \((error as? CoordinationError)?.message ?? "\(error)")")
        }
    }
}
