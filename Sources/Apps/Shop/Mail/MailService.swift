import ApusApp
import ApusCache
import ApusChannels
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
    /// The most calls to the user service at a time.
    private static let maxLookups = 32

    let folder: FileSpool
    /// Nil when there is no user with this ID.
    let findUser: @Sendable (String) async throws -> UserAPI.UserResponse?
    private let cache = LocalCache<String, Recipient>(maxWeight: maxCachedRecipients)
    private let lookups = Semaphore(permits: maxLookups)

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
        await withTaskGroup(of: (String, Result<Recipient, any Error>).self) { tasks in
            for id in ids {
                tasks.addTask {
                    do {
                        let found = try await recipient(of: id)
                        return (id, .success(found))
                    } catch {
                        return (id, .failure(error))
                    }
                }
            }
            var results: [(String, Result<Recipient, any Error>)] = []
            for await result in tasks { results.append(result) }
            return results
        }
    }

    private func recipient(of id: String) async throws -> Recipient {
        guard let user = try await lookups.withPermit({ try await findUser(id) }) else {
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
