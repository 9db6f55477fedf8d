import ApusApp
import ApusCache
import ApusMessaging

/// Tells customers what has happened to their orders.
struct MailService: Sendable {
    private struct Recipient: Sendable {
        let name: String
        let address: EmailAddress
    }

    private static let maxCachedRecipients = 20_000
    /// Long enough for both mails of an order, and short because merging sites can change an address.
    private static let recipientLifetime = Duration.seconds(60)

    let folder: FileSpool
    /// Returns those of at most `UserRPC.maxIDs` users that exist.
    let findUsers: @Sendable (_ ids: [String]) async throws -> [UserAPI.UserResponse]
    private let cache = LocalCache<String, Recipient>(maxWeight: maxCachedRecipients)

    /// Returns when the mails of the events are durable. Doing it twice is doing it once.
    ///
    /// - Returns: the errors of the messages that got no mail, by index; `PoisonMessage` where no retry can help.
    func send(_ messages: [Message]) async throws -> [Int: any Error] {
        var failures: [Int: any Error] = [:]
        var mails: [SpoolFile] = []
        var uncached: [String: [(index: Int, event: OrderEvent)]] = [:]
        for (index, message) in messages.enumerated() {
            do {
                let event = try OrderEvent(message)
                if let recipient = cache[event.userID] {
                    mails.append(mail(about: event, to: recipient))
                } else {
                    uncached[event.userID, default: []].append((index, event))
                }
            } catch {
                failures[index] = error
            }
        }
        for (id, result) in await recipients(of: Array(uncached.keys)) {
            for (index, event) in uncached[id] ?? [] {
                do { mails.append(mail(about: event, to: try result.get())) } catch { failures[index] = error }
            }
        }
        try await folder.add(mails)
        return failures
    }

    private func mail(about event: OrderEvent, to recipient: Recipient) -> SpoolFile {
        let mail = OrderMail(event: event, name: recipient.name, address: recipient.address)
        return SpoolFile(name: event.id + ".eml", text: mail.text)
    }

    private func recipients(of ids: [String]) async -> [(String, Result<Recipient, any Error>)] {
        var results: [(String, Result<Recipient, any Error>)] = []
        for start in stride(from: 0, to: ids.count, by: UserRPC.maxIDs) {
            let batch: [String] = Array(ids[start...].prefix(UserRPC.maxIDs))
            do {
                let users: [String: [UserAPI.UserResponse]] = Dictionary(grouping: try await findUsers(batch), by: \.id)
                results += batch.map { id in (id, Result { try recipient(of: id, found: users[id]?.first) }) }
            } catch {
                return results + ids[start...].map { ($0, .failure(error)) }
            }
        }
        return results
    }

    private func recipient(of id: String, found user: UserAPI.UserResponse?) throws -> Recipient {
        guard let user else {
            throw PoisonMessage("there is no user \(id)")
        }
        guard let address = EmailAddress(user.email) else {
            throw PoisonMessage("the user \(id) has no valid e-mail address")
        }
        let recipient = Recipient(name: user.name, address: address)
        cache.set(recipient, for: id, ttl: Self.recipientLifetime)
        return recipient
    }
}
