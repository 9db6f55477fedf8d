import ApusApp
import ApusSecurity

struct AccountWorker: Sendable {
    /// The delay before `eraseAgain`, which is longer than the deadline of a request.
    private static let secondErasureMilliseconds: Int64 = 30_000
    private static let maxBackoffMilliseconds: Int64 = 30_000
    private static let timeout: Duration = .milliseconds(AccountJob.leaseMilliseconds - 2_000)

    let store: UserStore
    let clock: WallClock
    let publicURL: PublicURL
    let auth: Peer
    let mailer: Peer
    let orders: Peer
    let carts: Peer
    let replicate: AccountPublisher?

    /// Runs jobs until none is due.
    ///
    /// - Throws: the error of a job, after the others have run.
    func runDueJobs() async throws {
        var failure: (any Error)?
        while case let jobs = try await AccountJob.claim(in: store.database, now: clock.milliseconds), !jobs.isEmpty {
            await withThrowingTaskGroup(of: Void.self) { group in
                for job in jobs { group.addTask { try await attempt(job) } }
                while let result = await group.nextResult() {
                    if case .failure(let error) = result { failure = error }
                }
            }
        }
        if let failure { throw failure }
    }

    private func attempt(_ job: AccountJob) async throws {
        do {
            try await Deadline.within(Self.timeout) { try await run(job) }
            try await store.database.execute(job.removal)
        } catch {
            let now: Int64 = clock.milliseconds
            let backoff: Int64 = min(max(1_000, (now - job.requestedAt) / 10), Self.maxBackoffMilliseconds)
            try await store.database.execute(job.postponing(until: now + backoff))
            throw error
        }
    }

    private func run(_ job: AccountJob) async throws {
        guard let account = try await store.accounts(ids: [job.userID]).first else { return }
        switch job.kind {
        case .endSessions: _ = try await auth.call(AuthRPC.endSessions, account.credentials)
        case .erase:
            // Sessions end first, because they could still add data.
            _ = try await auth.call(AuthRPC.endSessions, account.credentials)
            try await erase(account.id, job.addressDigest)
            let later: Int64 = clock.milliseconds + Self.secondErasureMilliseconds
            try await store.database.execute(AccountJob.adding(.eraseAgain, for: account.id, at: later))
        case .eraseAgain: try await erase(account.id, nil)
        case .replicate: try await replicate?(account.id)
        case .mailReset: try await mailReset(job)
        }
    }

    /// Removes a user's data from the other services.
    private func erase(_ id: String, _ addressDigest: String?) async throws {
        _ = try await orders.call(OrderRPC.forget, id, at: .key(id))
        // No order is open any more, so none can put its lines back into the cart.
        _ = try await carts.call(CartRPC.forget, id, at: .key(id))
        _ = try await mailer.call(MailRPC.forget, .init(userID: id, addressDigest: addressDigest))
    }

    /// Sends the reset mail. The token is created only now, so that no job has to store it.
    private func mailReset(_ job: AccountJob) async throws {
        let now: Int64 = clock.milliseconds
        guard now < job.requestedAt + Account.resetMilliseconds else { return }
        let token: String = ResetToken(for: job.userID).text
        let account: Account? = try await store.update(job.userID, now: now) {
            $0.addReset(token: token, requestID: job.id, now: now)
        }
        guard let account, account.acceptsReset(token: token, now: now) else { return }
        let text: String = """
            Somebody has asked to reset the password of your account.
            Open this link to choose a new one. It works once, within an hour:

            \(try await publicURL.text)/store/reset?token=\(token)

            If it was not you, ignore this mail. Your password stays the same.
            """
        let mail = MailRPC.Request(
            id: Identifiers.next(at: clock) + ".reset", userID: account.id, name: account.name, email: account.email,
            subject: "Reset your password", text: text)
        _ = try await mailer.call(MailRPC.send, mail)
    }
}
