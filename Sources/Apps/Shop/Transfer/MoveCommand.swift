import ApusSQL
import ArgumentParser
import Foundation

struct MoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "move",
        abstract: "Move the data of a shop from files to PostgreSQL or back, also while it runs.",
        discussion: """
            Moves one service after the other. Its writes pause while its rows are copied and compared; then its running \
            instances continue at the new place. If a move is interrupted, the shop goes on; run it again to complete it.

            The keys and the registry stay in the data folder. Running processes must be of this version, and able to \
            use the address that is given here.

            Exit status: 0 if all data is at the new place; 1 if not (one line says why); 64 for an invalid flag.

            Examples:
              shop move --from shop-data --to postgres://shop@db.example/shop
              shop move --from postgres://shop@db.example/shop --to shop-data
            """)

    /// A table's new name needs a lock, which can deadlock with a reader.
    private static let maxAttempts = 3

    @Option(help: ArgumentHelp("A data folder, or a postgres:// URL.", valueName: "place"))
    var from: String

    @Option(help: ArgumentHelp("An empty place, or one that this data has left.", valueName: "place"))
    var to: String

    @Option(
        help: ArgumentHelp(
            "The folder of payment.key and order.key.", discussion: "Environment: SHOP_KEYS. Default: that of --from.",
            valueName: "folder"))
    var keys: String?

    func run() async throws {
        let (source, target) = (try DataLocation(from, from: "--from"), try DataLocation(to, from: "--to"))
        var keys = RunSettings.pick(keys, "--keys", ProcessInfo.processInfo.environment, "SHOP_KEYS", exactly: true)
            .map { URL(filePath: $0.text) }
        if keys == nil, case .folder(let folder) = source { keys = folder }
        try await reportingFailure {
            let sources = try await ShopSites(startingAt: source)
            defer { sources.close() }
            if case .folder(let folder) = source { try await ShopInstallation(in: folder).checkAll(sources) }
            let targets = try await ShopSites(creatingAt: target, orderShards: sources.orderShards)
            defer { targets.close() }
            var moves: [(ShopPart, ServiceMove)] = []
            for (source, target) in zip(sources.all, targets.all) {
                if let move = try await ServiceMove(from: source, to: target, keys: keys) {
                    moves.append((source.part, move))
                }
            }
            for (_, move) in moves { try await move.announce() }
            for (part, move) in moves { try await run(move, of: part) }
            print("The data of all services is in \(targets.all[0].location).")
            if case .folder(let folder) = target, try KeyFile(of: .payment, in: folder).read() == nil {
                print(
                    "Before you start the shop there, copy payment.key, order.key and coordination/ (without its file part-of) from its old data folder."
                )
            }
        }
    }

    private func run(_ move: ServiceMove, of part: ShopPart, attempt: Int = 1) async throws {
        do {
            let began = ContinuousClock.now
            let rows = try await move.run()
            let pause = String(format: "%.2f", began.duration(to: .now) / .seconds(1))
            ClusterProcess.write(
                "\(part.rawValue.padded(to: 9))  \(rows) rows copied and verified; writes paused for \(pause) s")
        } catch let error as SQLError where error.code == .conflict && attempt < Self.maxAttempts {
            try await run(move, of: part, attempt: attempt + 1)
        } catch {
            throw DataFailure("\(part): \(error); nothing is lost, and the same command continues the move")
        }
    }
}
