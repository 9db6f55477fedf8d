import ApusDocuments
import ApusGateway

extension RouteLimits {
    private static let annotations: [String: String] = [
        "maxBodyBytes": "apus/max-body-bytes", "bodyTimeout": "apus/body-timeout", "stallTimeout": "apus/stall-timeout",
        "streamIdleTimeout": "apus/stream-idle-timeout",
    ]

    /// - Parameter node: returns the value of the limit with a given name.
    mutating func read(draft: PolicyDraft, _ node: (String) -> PolicyNode?) throws {
        draft.warnOfZeroBodyLimit(node("maxBodyBytes"))
        maxBodyBytes = try node("maxBodyBytes")?.sizeLimit() ?? maxBodyBytes
        bodyTimeout = try node("bodyTimeout")?.timeLimit() ?? bodyTimeout
        stallTimeout = try node("stallTimeout")?.timeLimit() ?? stallTimeout
        streamIdleTimeout = try node("streamIdleTimeout")?.timeLimit() ?? streamIdleTimeout
    }

    /// Reads the limits from annotations, because Istio and the Gateway API have no fields for them.
    mutating func read(annotationsOf object: KubernetesObject, draft: PolicyDraft) throws {
        guard let fields = try object.annotations.map({ try PolicyFields($0) }) else { return }
        try read(draft: draft) { name in Self.annotations[name].flatMap { fields[$0] } }
    }
}

extension PolicyNode {
    var isUnlimited: Bool { (try? string()) == "unlimited" }

    func sizeLimit() throws -> Int { try isUnlimited ? .max : byteCount() }

    func timeLimit() throws -> Duration {
        guard !isUnlimited else { return RouteLimits.unlimitedTime }
        guard let time = try timeout() else { throw error("must be more than zero; write 'unlimited' for no limit") }
        return time
    }
}

extension PolicyDraft {
    /// Warns about a body limit of 0, which rejects every body here but means no limit in nginx.
    func warnOfZeroBodyLimit(_ node: PolicyNode?) {
        guard let node, (try? node.byteCount()) == 0 else { return }
        warn(node, "0 rejects every request that has a body; write 'unlimited' for no limit")
    }
}
