import ApusApp
import ApusMail
import ApusObservability
import ApusPrimitives
import Foundation
import Metrics
import ServiceLifecycle

/// Sends the files in `mail/outgoing/` to the SMTP server. A file's modification time is the time of its next attempt.
struct MailRelay: Sendable {
    /// The time during which a repeated event is recognized.
    static let receiptLifetime: Duration = .seconds(86_400)
    /// The time from a mail's first deferral until it is given up (RFC 5321, 4.5.4.1).
    static let maxDelaySeconds: Double = 5 * 86_400
    private static let batchSize: Int = 512
    private static let pollInterval: Duration = .milliseconds(500)
    private static let outageBackoff = Backoff(from: .seconds(1), to: .seconds(30))
    private static let minDeferralSeconds: Double = 2
    private static let maxDeferralSeconds: Double = 1_800
    private static let shutdownGrace: Duration = .seconds(3)

    /// An empty file for each mail that was sent.
    let receipts: FileSpool
    let delays: MailDelays
    private let spools: MailSpools
    private let server: SMTPSettings
    private let sender: MailAddress
    private let logger: Logger

    init(_ spools: MailSpools, instance: String, server: SMTPSettings, sender: MailAddress, logger: Logger) throws {
        receipts = try FileSpool(at: spools.directory.appending(path: ".sent"), for: instance)
        delays = MailDelays(spools)
        self.spools = spools
        self.server = server
        self.sender = sender
        self.logger = logger
    }

    /// Sends a batch of the mails that are due over one connection, unless another instance is doing so.
    ///
    /// - Throws: an error that affects all mails, which stay in the queue.
    func sendDue(now: @escaping @Sendable () -> Date = { .now }) async throws {
        let lock: FileLock
        do { lock = try await FileLock(spools.directory.appending(path: ".relay.lock").path) } catch is FileLock
            .HeldError
        { return }
        defer { withExtendedLifetime(lock) {} }
        do { try await sendBatch(now: now) } catch {
            if !Task.isCancelled { try await delays.record(MailDelays.outage, at: now()) }
            throw error
        }
        try await delays.clear(MailDelays.outage)
    }

    /// Updates the gauge on which the alert `MailDelayed` is based.
    static func reportDelay(seconds: Double) {
        ApusObservability.current?.describe(
            "shop_mail_delay_seconds", as: .gauge, "The longest time for which a queued mail has been failing.")
        Meter(label: "shop_mail_delay_seconds").set(seconds)
    }

    static func reportRejection(of name: String, because reason: String, to logger: Logger) {
        logger.error("a mail was rejected and is not retried", metadata: ["mail": "\(name)", "error": "\(reason)"])
        countAbandoned(reason: "rejected")
    }

    private func sendBatch(now: @escaping @Sendable () -> Date) async throws {
        let client = SMTPClient(server)
        let start: Date = now()
        let names: [String] = try await spools.target.oldestNames(
            limit: Self.batchSize, except: start...(start + Self.maxDeferralSeconds))
        var due: Set<String> = Set(names)
        // Two files of an order can have the same modification time.
        for name in names.flatMap({ ["\($0.prefix { $0 != "." }).\(OrderEvent.Kind.placed).eml", $0] })
        where due.remove(name) != nil {
            try Task.checkCancellation()
            // Interrupting a mail that the server is about to accept would send it again after the restart.
            let attempt: Task<Void, any Error> = Task { try await send(name, with: client, now: now) }
            try await withTaskCancellationHandler {
                try await attempt.value
            } onCancel: {
                Task {
                    try? await Task.sleep(for: Self.shutdownGrace)
                    attempt.cancel()
                }
            }
        }
    }

    private func send(_ name: String, with client: SMTPClient, now: () -> Date) async throws {
        guard let text = try await spools.target.text(of: name) else { return }
        if try await receipts.text(of: name) == nil {
            guard ShopMail.isComplete(text), let recipient = ShopMail.recipient(in: text) else {
                return try await postpone(name, from: now(), because: "its file is incomplete")
            }
            let message: [UInt8] = ShopMail.replacingSender(in: text, with: sender)
            if let error = await client.send(message, from: sender, to: [recipient]).values.first {
                if error.affectsAllMail { throw error }
                // A shutdown is no failure of this mail.
                try Task.checkCancellation()
                let reason: String = error.text(hiding: recipient)
                guard error.isPermanent else { return try await postpone(name, from: now(), because: reason) }
                try await giveUp(name)
                return Self.reportRejection(of: name, because: reason, to: logger)
            }
        }
        try await spools.target.move(name, to: receipts, keepingText: false)
    }

    private func postpone(_ name: String, from now: Date, because reason: String) async throws {
        let delay: Double = try await delays.record(name, at: now)
        let metadata: Logger.Metadata = ["mail": "\(name)", "error": "\(reason)"]
        guard delay < Self.maxDelaySeconds else {
            logger.error("a mail has failed for five days and is not retried", metadata: metadata)
            try await giveUp(name)
            return Self.countAbandoned(reason: "expired")
        }
        // Waiting for a fraction of the delay so far gives an exponential backoff without counting attempts.
        let backoff: Double = min(max(delay / 4, Self.minDeferralSeconds), Self.maxDeferralSeconds)
        try await spools.target.postpone(name, until: now + backoff)
        logger.warning("a mail was deferred; retrying", metadata: metadata)
    }

    private func giveUp(_ name: String) async throws {
        try await spools.target.move(name, to: spools.files)
        try await delays.clear(name)
    }

    private static func countAbandoned(reason: String) {
        ApusObservability.current?.describe(
            "shop_mail_abandoned_total", as: .counter, "Mails that were given up, as rejected or expired.")
        Counter(label: "shop_mail_abandoned_total", dimensions: [("reason", reason)]).increment()
    }
}

extension SMTPError {
    /// Returns the description for a log. Logs outlive accounts, so they do not get the address.
    func text(hiding mailbox: MailAddress) -> String { description.replacing(mailbox.address, with: "the recipient") }
}

extension MailRelay: Service {
    func run() async {
        await cancelWhenGracefulShutdown {
            var backoff: Backoff = Self.outageBackoff
            var interval: Duration = .zero
            while (try? await Task.sleep(for: interval)) != nil {
                do {
                    try await sendDue()
                    backoff = Self.outageBackoff
                    interval = Self.pollInterval
                } catch {
                    guard !Task.isCancelled else { return }
                    logger.warning(
                        "cannot send mails; they stay queued",
                        metadata: ["server": "\(server)", "error": "\(ErrorText.describe(error))"])
                    interval = backoff.next()
                }
            }
        }
    }
}
