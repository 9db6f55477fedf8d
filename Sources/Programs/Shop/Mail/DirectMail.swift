import ApusApp
import ApusCache
import ApusChannels
import ApusCoordination
import ApusKV
import ApusMail
import ApusPrimitives
import ApusRuntime

/// Sends mails without a queue, for a process that keeps no files. An unsent mail waits as its event or account job.
struct DirectMail: Sendable {
    /// Submits a message to the mail server, and returns nil once that has accepted it.
    struct Transport: Sendable {
        let send: @Sendable (_ message: [UInt8], _ recipient: MailAddress) async -> SMTPError?
    }

    /// The SMTP transport. Without a server, which happens only in tests, it drops mails unless it is faked.
    static let transport: Dependency<Transport> = Dependency("mail") { app in
        let settings: MailSettings = try app.dependency(ShopSettings.dependency).mail
        let client: SMTPClient? = settings.server.map { SMTPClient($0) }
        return Transport { await client?.send($0, from: settings.sender, to: [$1]).values.first }
    }
    /// The lifetime of a receipt. It covers redelivery after a crash, and is short because receipts are kept in memory.
    private static let receiptSeconds: Int64 = 3_600
    /// The time for which a failure counts as current, which covers the longest backoff of an event.
    private static let failureSeconds: Int64 = 120

    let transport: Transport
    let store: any CoordinationStore
    let clock: WallClock
    let time: TimeSource
    let logger: Logger
    /// The receipts of a minute share a lease.
    private let leases: LocalCache<Int64, LeaseID> = LocalCache(maxWeight: 64)
    private let deliveries: SingleFlight<String, Void> = SingleFlight()
    private let oldestFailure: Locked<(since: Int64, expiry: Int64)> = Locked((since: 0, expiry: 0))

    /// The age of the oldest mail that is failing here.
    var delaySeconds: Int64 { oldestFailure.withLock { clock.seconds < $0.expiry ? clock.seconds - $0.since : 0 } }

    /// Waits for half of the caller's remaining time. The delivery continues after that, because a server may have
    /// queued a mail long before it responds.
    ///
    /// - Returns: whether the server has accepted the mail or rejected it for good, now or earlier.
    /// - Throws: `HandlerOutage`; `AppError`, which costs an event an attempt, if a mail older than five days is deferred.
    func send(_ mail: ShopMail, as message: [UInt8], to recipient: MailAddress) async throws -> Bool {
        let outcome: Signal<Bool> = Signal()
        _ = Deadline.$current.withValue(nil) {
            Task {
                do {
                    try await deliveries.run(mail.id) { try await deliver(mail, as: message, to: recipient) }
                    outcome.send(true)
                } catch { outcome.fail(error) }
            }
        }
        guard let remaining = Deadline.current?.remaining(at: time.now()) else { return try await outcome.value }
        do {
            return try await Deadline.within(remaining / 2, on: time) { try await outcome.value }
        } catch is ResilienceError {
            noteFailure(of: mail)
            return false
        }
    }

    private func deliver(_ mail: ShopMail, as message: [UInt8], to recipient: MailAddress) async throws {
        let receipt = Bytes("shop/mail/sent/\(mail.id)")
        do {
            guard try await store.get(receipt) == nil else { return }
            if let error = await transport.send(message, recipient) {
                guard error.isPermanent else { throw error }
                MailRelay.reportRejection(of: mail.fileName, because: error.text(hiding: recipient), to: logger)
            }
        } catch {
            noteFailure(of: mail)
            let smtp: SMTPError? = error as? SMTPError
            let reason: String = smtp?.text(hiding: recipient) ?? ErrorText.describe(error)
            let isOld: Bool = Double(clock.seconds - mail.unixSeconds) > MailRelay.maxDelaySeconds
            throw smtp?.affectsAllMail == false && isOld ? AppError(reason) : HandlerOutage(reason)
        }
        do { try await store.put(receipt, .empty, lease: lease(at: clock.seconds / 60)) } catch {
            // Throwing would cause the second mail that the receipt is meant to prevent.
            logger.warning("cannot store the receipt of a mail", metadata: ["error": "\(ErrorText.describe(error))"])
        }
    }

    private func noteFailure(of mail: ShopMail) {
        let (now, since): (Int64, Int64) = (clock.seconds, mail.unixSeconds)
        oldestFailure.withLock { if now >= $0.expiry || since <= $0.since { $0 = (since, now + Self.failureSeconds) } }
    }

    private func lease(at minute: Int64) async throws -> LeaseID {
        if let lease = leases[minute] { return lease }
        let lease: LeaseID = try await store.grantLease(ttlSeconds: Self.receiptSeconds).id
        leases.set(lease, for: minute)
        return lease
    }
}
