package import Logging

extension Logger {
    package func log(_ letter: ApusMessaging.Message, deadIn group: ConsumerGroup) {
        warning(
            "a message became a dead letter",
            metadata: [
                "topic": "\(group.topic)", "group": "\(group.name)", "id": "\(letter.id)",
                "reason": "\(letter.headers[ApusMessaging.Message.reasonHeader] ?? "")",
            ])
    }
}
