public import ApusFleet

/// The fleet as all centers together see it; the counts are a few seconds old.
public struct FleetStatus: Sendable, Codable {
    public let centers: Int
    public let census: FleetCensus
    public let settings: [String: String]
    /// The version that all nodes outside a trial should have.
    public let stable: Int?
    /// The version on trial.
    public let trial: Int?
    /// What the judge of the trial has found so far.
    public let finding: String?
    /// The highest version that was published; 0 is none.
    public let lastVersion: Int
    /// Reports that have arrived since the fleet began.
    public let reports: Int
    /// What became of the last models, the newest last.
    public let history: [String]
    /// The last models that were stable before, the newest last; after a rollback, only those before the one it went back to.
    public let former: [SignedModel]
}

/// A model that a center has trained.
public struct TrainedModel: Sendable, Codable {
    public let model: EdgeModel
    /// Outcomes that it has learned from.
    public let samples: Int
    /// Outcomes that it has not seen, and that the error rates are of.
    public let heldOut: Int
    /// After quantization; 0...1.
    public let errorRate: Double
    /// That of the stable model, if there is one.
    public let stableErrorRate: Double?
}

/// Some reports, in the order in which they arrived.
public struct ReportPage: Sendable {
    /// Empty at the end.
    public let reports: [EdgeReport]
    /// Where the next page begins.
    public let cursor: Int
    /// Whether reports before these are no longer kept.
    public let hasGap: Bool
}
