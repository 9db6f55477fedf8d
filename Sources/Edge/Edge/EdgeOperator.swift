public import ApusDevice
public import ApusFleet
import ApusPrimitives
import Foundation

enum OperatorRequest: Codable {
    case status
    case set([String: String?])
    case put(key: String, value: [UInt8]?)
    case train(ModelTrainer, samples: Int, isFresh: Bool)
    case publish(SignedModel, TrialPlan?)
    case takeBack(version: Int)
    case reports(after: Int)
    case revocations
    case revoke(EdgeCredential.Role, name: String)
    case replace(identity: String, group: String?, proof: [UInt8])
}

/// Manages a fleet through the first of its centers that accepts a connection.
///
/// Every method throws `EdgeError`. A change that fails with `.unavailable` may still have been made.
public struct EdgeOperator: Sendable {
    static let trainingTimeout = Duration.seconds(900)

    private let centers: [EdgeAddress]
    private let credential: EdgeCredential
    private let dialer: EdgeLink.Dialer

    /// - Parameter centers: as `host:port`.
    public init(centers: [String], credential: EdgeCredential) throws {
        try credential.require(.operator)
        (self.centers, self.credential) = (try EdgeAddress.list(centers), credential)
        dialer = try EdgeLink.Dialer(credential)
    }

    public func status() async throws -> FleetStatus { try decode(await ask(.status)) }

    /// Changes settings atomically; nil removes one. A fleet has at most 1,000 settings, of 64 KiB in total.
    public func set(_ changes: [String: String?]) async throws { _ = try await ask(.set(changes)) }

    /// Stores a value that devices can read, of up to `EdgeReading.maxValueBytes`; nil removes it.
    public func put(_ key: String, _ value: [UInt8]?) async throws {
        try EdgeCenter.check(value: value)
        _ = try await ask(.put(key: key, value: value))
    }

    /// Returns the next page of reports. Those up to `cursor` then count as read, so the centers may delete them.
    ///
    /// - Parameter cursor: the cursor of the previous page; 0 starts at the oldest retained report.
    public func reports(after cursor: Int = 0) async throws -> ReportPage {
        var response = try await ask(.reports(after: cursor))
        let (next, hasGap) = (try response.readCount(), try response.readFlag())
        return ReportPage(reports: try EdgeReport.list(from: &response), cursor: next, hasGap: hasGap)
    }

    /// Has the center train a model on the latest outcomes. Nothing is published.
    ///
    /// - Parameters:
    ///   - samples: the maximum number of outcomes, up to 200,000. A fifth of them is held out.
    ///   - isFresh: false continues from the stable model, if there is one.
    public func train(
        _ trainer: ModelTrainer = ModelTrainer(), samples: Int = 20_000, isFresh: Bool = false
    ) async throws -> TrainedModel {
        try decode(await ask(.train(trainer, samples: samples, isFresh: isFresh), timeout: Self.trainingTimeout))
    }

    /// Signs the model locally, so that no center needs the key, and starts its canary.
    ///
    /// - Parameters:
    ///   - plan: nil skips the canary and gives the model to all nodes. A fleet's first model always skips it.
    ///   - version: defaults to the next version.
    /// - Returns: its version.
    @discardableResult
    public func publish(_ model: EdgeModel, plan: TrialPlan? = TrialPlan(), version: Int? = nil) async throws -> Int {
        try plan?.check()
        let version = if let version { version } else { try await status().lastVersion + 1 }
        _ = try await ask(.publish(credential.sign(model, version: version), plan))
        return version
    }

    /// Rolls back the canary. Without one, republishes the previous stable model under a new version, because nodes
    /// never accept an older one.
    ///
    /// - Returns: a description of what it did.
    @discardableResult
    public func rollBack() async throws -> String {
        let status = try await status()
        if let trial = status.trial {
            _ = try await ask(.takeBack(version: trial))
            return "model \(trial) was rolled back"
        }
        // Verify the signature, so that a compromised center cannot use a rollback to get its own model signed.
        guard let former = status.former.last(where: credential.isGenuine) else {
            throw EdgeError(.invalid, "there is no canary, and no earlier model to roll back to")
        }
        let version = try await publish(former.model, plan: nil, version: status.lastVersion + 1)
        return "model \(former.version) is stable again, as version \(version)"
    }

    /// Revokes all credentials of a node, a device or an operator, whether or not any exist. Repeating it changes nothing.
    ///
    /// Other centers enforce it within two seconds, and nodes after their next sync. A fleet can revoke 10,000 names.
    public func revoke(_ role: EdgeCredential.Role, named name: String) async throws {
        _ = try await ask(.revoke(role, name: name))
    }

    /// Makes a credential from `EdgeCredential.reissue` the only valid one of its name. Its secret is not sent.
    public func replace(with replacement: EdgeCredential) async throws {
        _ = try await ask(.replace(identity: replacement.identity, group: replacement.group, proof: replacement.proof))
    }

    /// Returns the names that were revoked or replaced, sorted by subject.
    public func revocations() async throws -> [Revocation] {
        var response = try await ask(.revocations)
        return try RevocationList(from: &response).entries
    }

    private func ask(_ request: OperatorRequest, timeout: Duration = EdgeLink.callTimeout) async throws -> ByteReader {
        let bytes = Array(try JSONEncoder().encode(request))
        var failures: [EdgeError] = []
        for center in centers {
            let link: EdgeLink
            do {
                link = try await dialer.connect(to: center)
            } catch let error as EdgeError {
                failures.append(error)
                continue
            }
            defer { link.close() }
            return try await link.call(.operate, timeout: timeout) { $0.write(blob: bytes) }
        }
        throw EdgeError(failures[0].code, failures.map(\.message).joined(separator: "; "))
    }

    private func decode<Value: Decodable>(_ response: ByteReader) throws -> Value {
        var response = response
        return try JSONDecoder().decode(Value.self, from: Data(response.read(raw: response.remaining)))
    }
}
