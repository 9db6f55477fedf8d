import ApusObservability
import Foundation
import HeapModule
package import Metrics

/// The metrics of a broker, apart from those of `TopicStatus`. Counters are updated once for each batch.
package enum BrokerMetrics {
    package struct Group {
        package let delivered: Counter
        package let redelivered: Counter
        package let acknowledged: Counter

        package init(topic: String, group: String) {
            let labels: [(String, String)] = [("topic", topic), ("group", group)]
            delivered = counter("apus_messages_delivered_total", labels)
            redelivered = counter("apus_messages_redelivered_total", labels)
            acknowledged = counter("apus_messages_acknowledged_total", labels)
        }
    }

    /// The error codes for which the broker is at fault, rather than the publisher.
    private static let faults: [MessagingError.Code] = [.full, .overloaded, .failed]

    package static func published(to topic: String) -> Counter {
        counter("apus_messages_published_total", [("topic", topic)])
    }

    package static func rejected(_ code: MessagingError.Code) -> Counter {
        counter("apus_messages_rejected_total", [("reason", code.rawValue)])
    }

    private static func counter(_ name: String, _ labels: [(String, String)]) -> Counter {
        Counter(label: name, dimensions: labels, factory: ApusObservability.lateBoundMetrics)
    }

    /// Starts the counters of rejections at 0, because `increase` does not see the first value of a series.
    package static func registerRejections() {
        for code in faults { rejected(code).increment(by: 0) }
    }

    static func sample(_ logs: [TopicLog], in directory: String) {
        registerRejections()
        for log in logs {
            let labels: [(String, String)] = [("topic", log.state.topic.name)]
            Gauge(label: "apus_messages_stored_bytes", dimensions: labels).record(log.state.bytes)
            Gauge(label: "apus_messages_delayed", dimensions: labels).record(log.state.scheduled.count)
        }
        let attributes = try? FileManager.default.attributesOfFileSystem(forPath: directory)
        if let free = attributes?[.systemFreeSize] as? NSNumber {
            Gauge(label: "apus_messages_disk_free_bytes").record(free.doubleValue)
        }
    }
}
