package import Logging

extension Logger {
    package func log(_ letter: Delivery, deadIn group: ConsumerGroup) {
        warning(
            "a message became a dead letter",
            metadata: [
                "topic": "\(group.topic)", "group": "\(group.name)", "id": "\(letter.message.id)",
                "reason": "\(letter.message.headers[ApusMessaging.Message.reasonHeader] ?? "")",
            ])
    }
}
