import ApusMail
import ApusPrimitives
import Foundation
import Logging

/// The state that the attempts of one notice share, so that each recipient gets its mail once.
struct MailProgress: Sendable {
    let messageID: String = UUID().uuidString
    /// Has the name of the integration as metadata.
    let logger: Logger
    /// Whether the notification log has one unnamed recipient for the whole notice.
    private let isUnnamed: Bool
    private let state: Locked<(pending: Set<String>, isAccepted: Bool)>

    init(_ notice: Notice, logger: Logger) {
        var logger: Logger = logger
        logger[metadataKey: "receiver"] = "\(notice.integration.name)"
        self.logger = logger
        isUnnamed = notice.recipients == [""]
        state = Locked((notice.recipients, false))
    }

    /// The notice's recipients that the server has neither accepted nor rejected permanently.
    var pending: Set<String> { state.withLock { isUnnamed && !$0.pending.isEmpty ? [""] : $0.pending } }

    /// Returns the addresses that still need the mail. The unnamed recipient stands for all that a template gives.
    func pending(among addresses: [MailAddress]) -> [MailAddress] {
        state.withLock { state in
            if state.pending == [""] { state.pending = Set(addresses.map(\.address)) }
            return addresses.filter { state.pending.contains($0.address) }
        }
    }

    /// Records an attempt for all pending recipients, and returns an error if the notice does not count as delivered.
    func record(_ errors: [String: SMTPError]) -> SMTPError? {
        for (address, error) in errors where !error.affectsAllMail {
            logger.log(
                level: error.isPermanent ? .error : .warning,
                error.isPermanent ? "a mail was rejected and is not retried" : "a mail was deferred; retrying",
                metadata: ["recipient": "\(address)", "error": "\(error)"])
        }
        let remaining: [String: SMTPError] = errors.filter { !$0.value.isPermanent || $0.value.affectsAllMail }
        return state.withLock { state in
            if errors.count < state.pending.count { state.isAccepted = true }
            state.pending = Set(remaining.keys)
            return remaining.values.first ?? (state.isAccepted ? nil : errors.values.first)
        }
    }
}
