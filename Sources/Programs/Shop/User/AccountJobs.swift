import ApusApp
import ApusCluster

/// The work in other components that follows a change of an account. It is committed with that change.
struct AccountJobs: Sendable {
    struct Erasure: Codable, Sendable {
        let userID: String
        /// The hash of the deleted address, which finds the mails that have no user ID.
        var addressDigest: String?
        /// Whether it is the second pass, for the data that requests and mails in flight have written since the first.
        var isRepetition: Bool = false
    }

    struct ResetMail: Codable, Sendable {
        let userID: String
        /// Milliseconds since 1970.
        let requestedAt: Int64
    }

    /// Takes a user's ID.
    static let endSessions: JobKind<String> = kind("end-sessions")
    static let erase: JobKind<Erasure> = kind("erase")
    static let mailReset: JobKind<ResetMail> = kind("mail-reset")
    /// Takes a user's ID.
    static let replicate: JobKind<String> = kind("replicate")

    /// It is longer than the deadline of a request.
    private static let secondErasureDelay: Duration = .seconds(30)
    /// The ID in the job of a reset for an unknown address.
    private static let nobody: String = "-"

    let app: ComponentContext

    /// These jobs are never parked, because they only wait for an outage or an order to end.
    private static func kind<Payload: Codable & Sendable>(_ name: String) -> JobKind<Payload> {
        JobKind(name, retry: RetryPolicy(maxAttempts: .max, maxDelay: .seconds(30)), timeout: .seconds(30))
    }

    // MARK: Enqueuing

    /// Enqueues the jobs that a new password or a deletion needs at this site.
    func enqueueEffects(of account: Account, after old: Account, in sql: any SQLConnection) throws {
        if account.state.isDeleted, !old.state.isDeleted {
            let erasure = Erasure(userID: account.id, addressDigest: ShopMail.digest(of: old.email))
            try withoutCaller { try app.enqueue(Self.erase, erasure, key: account.id, in: sql) }
        } else if account.state.passwordVersion != old.state.passwordVersion {
            try app.enqueue(Self.endSessions, account.id, in: sql)
        }
    }

    /// Enqueues the mail with a reset link, unless one is being sent.
    ///
    /// - Parameter userID: nil for an unknown address, which gets a job too, so that the response takes as long.
    func requestReset(for userID: String?) async throws {
        let mail = ResetMail(userID: userID ?? Self.nobody, requestedAt: app.clock.milliseconds)
        _ = try await app.database.transaction { sql in
            try withoutCaller { try app.enqueue(Self.mailReset, mail, key: mail.userID, ifExists: .keep, in: sql) }
        }
    }

    /// A key belongs to the caller who has enqueued its job, and these belong to the account, whoever calls.
    private func withoutCaller<Value>(_ enqueue: () throws -> Value) rethrows -> Value {
        try Caller.$current.withValue(.anonymous, operation: enqueue)
    }

    // MARK: Handling

    /// - Parameter publish: sends an account to the other sites; nil for a standalone shop.
    func declare(on store: UserStore, publish: AccountPublisher?) throws {
        let auth: Peer = app.optionalPeer(Auth.self)
        let orders: Peer = app.optionalPeer(Orders.self)
        let carts: Peer = app.optionalPeer(Carts.self)
        let mailer: Peer = app.optionalPeer(Mailer.self)
        let publicURL: PublicURL = try app.cluster.publicURL

        @Sendable func endSessions(of id: String) async throws {
            for account in try await store.accounts(ids: [id]) {
                _ = try await auth.call(AuthRPC.endSessions, account.credentials)
            }
        }

        app.job(Self.endSessions) { id, _ in try await endSessions(of: id) }
        app.job(Self.replicate) { id, _ in try await publish?(id) }
        app.job(Self.erase) { erasure, _ in
            let id: String = erasure.userID
            do {
                // Sessions end first, because they could still add data.
                if !erasure.isRepetition { try await endSessions(of: id) }
                _ = try await orders.call(OrderRPC.forget, Buyer(userID: id))
                // No order can put its lines back into the cart any more.
                _ = try await carts.call(CartRPC.forget, Buyer(userID: id))
                _ = try await mailer.call(MailRPC.forget, .init(userID: id, addressDigest: erasure.addressDigest))
            } catch let problem as Problem where problem.status < 500 {
                // An order is still open, or a policy of the mesh needs a repair. Without a delay, the job would end.
                throw problem.retrying(after: .seconds(1))
            }
            guard !erasure.isRepetition else { return }
            // The successor replaces this job, so the hash of the address does not stay in its record.
            try await app.database.transaction { sql in
                let again = Erasure(userID: id, isRepetition: true)
                try app.enqueue(Self.erase, again, key: id, delay: Self.secondErasureDelay, in: sql)
            }
        }
        app.job(Self.mailReset) { request, attempt in
            let now: Int64 = app.clock.milliseconds
            guard now < request.requestedAt + Account.resetMilliseconds else { return }
            // The token is created only now, so that no job has to store it.
            let token: String = ResetToken(for: request.userID).text
            let account: Account? = try await store.update(request.userID) {
                $0.addReset(token: token, requestID: attempt.idempotencyKey, now: now)
            }
            guard let account, account.acceptsReset(token: token, now: now) else { return }
            let link: String = "\(try await publicURL.text)/store/reset?token=\(token)"
            _ = try await mailer.call(MailRPC.send, resetMail(to: account, link: link))
        }
    }

    private func resetMail(to account: Account, link: String) -> MailRPC.Request {
        let text: String = """
            Somebody has asked to reset the password of your account.
            Open this link to choose a new one. It works once, within an hour:

            \(link)

            If it was not you, ignore this mail. Your password stays the same.
            """
        return MailRPC.Request(
            id: Identifiers.next(at: app.clock) + ".reset", userID: account.id, name: account.name,
            email: account.email, subject: "Reset your password", text: text)
    }
}
