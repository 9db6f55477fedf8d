import CoreMetrics

struct StockLossLog: Sendable {
    enum Kind: String {
        /// The running owner misses its last change of a loan.
        case commits
        /// The home has lent units that it does not know of.
        case loan
        /// A borrower is older than its last report, or has left without a final one.
        case report
        /// The home lacks a product, or a change of one.
        case product
    }

    let logger: Logger
    private let partition: Int

    init(partition: Int, logger: Logger) {
        var logger = logger
        logger[metadataKey: "partition"] = "\(partition)"
        self.logger = logger
        self.partition = partition
    }

    func record(_ kind: Kind, _ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        // A commit that has failed looks the same as one that was lost.
        logger.log(level: kind == .commits ? .warning : .error, message, metadata: metadata)
        Counter(label: "apus_stock_losses_total", dimensions: [("kind", kind.rawValue), ("partition", "\(partition)")])
            .increment()
    }

    /// Exports the home's `StockPool.deficit`, summed over all products.
    func record(deficit: Int64) { Gauge(label: "apus_stock_deficit_units").record(deficit) }
}
