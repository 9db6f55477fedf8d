public import ApusFleet

/// The status of the fleet across all centers. The counts are a few seconds old.
public struct FleetStatus: Sendable, Codable {
    public let centers: Int
    public let census: FleetCensus
    public let settings: [String: String]
    /// The version that all nodes outside a canary should have.
    public let stable: Int?
    /// The version of the canary.
    public let trial: Int?
    /// The result of the latest evaluation of the canary.
    public let finding: String?
    /// The highest version that was published; 0 is none.
    public let lastVersion: Int
    /// The number of reports received since the fleet was created.
    public let reports: Int
    /// The recent rollout events, newest last.
    public let history: [String]
    /// The previous stable models, newest last. After a rollback, only those older than the restored one.
    public let former: [SignedModel]
}

/// A model that a center has trained.
public struct TrainedModel: Sendable, Codable {
    public let model: EdgeModel
    /// The number of outcomes that it was trained on.
    public let samples: Int
    /// The number of outcomes held out from training, on which the error rates are measured.
    public let heldOut: Int
    /// The error rate after quantization, from 0 to 1.
    public let errorRate: Double
    /// The error rate of the stable model, if there is one.
    public let stableErrorRate: Double?
}

/// A page of reports, in the order in which they arrived.
public struct ReportPage: Sendable {
    /// The reports; empty at the end of the log.
    public let reports: [EdgeReport]
    /// The cursor of the next page.
    public let cursor: Int
    /// Whether reports between the requested cursor and this page are no longer retained.
    public let hasGap: Bool
}
