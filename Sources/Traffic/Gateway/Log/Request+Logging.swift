import ApusCoordination
import ApusHTTP
import ApusObservability
import ApusTraffic
import Logging
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension Request {
    /// The text fields of the log line. The query is omitted, because it often holds secrets.
    private var loggedTexts: KeyValuePairs<String, String?> {
        let head = received ?? head
        if peer.isTCP {
            return [
                "client": peer.address, "listener": peer.listener, "protocol": "TCP", "host": peer.serverName,
                "route": forwarding?.label, "service": forwarding?.pool?.plan.name,
                "instance": exchange?.endpoint?.instance.id,
            ]
        }
        return [
            "client": clientAddress, "proxy": forwarded == nil ? nil : peer.address, "request_id": id,
            "user": user, "listener": peer.listener,
            "protocol": isHTTP2 ? "HTTP/2" : head.isHTTP10 ? "HTTP/1.0" : "HTTP/1.1", "method": method,
            "host": (head.authority ?? head.host).map(head.text), "path": head.text(head.path),
            "user_agent": head.joinedValues(of: "user-agent"), "route": forwarding?.label,
            "service": forwarding?.pool?.plan.name, "instance": exchange?.endpoint?.instance.id,
            "traceparent": traceparent,
        ]
    }

    private func loggedNumbers(took: TimeAmount) -> KeyValuePairs<String, Int> {
        [
            "status": status, "bytes_in": bodyBytes, "bytes_out": responseBytes,
            "attempts": exchange?.state.attempts ?? 0, "took_us": Int(took.nanoseconds / 1_000),
        ]
    }

    private var traceparent: String? {
        exchange?.newTrace?.context.traceparent ?? header("traceparent")
    }

    func logMetadata(took: TimeAmount) -> Logger.Metadata {
        var metadata = Logger.Metadata()
        for (key, value) in loggedTexts { metadata[key] = .string(value ?? "none") }
        for (key, value) in loggedNumbers(took: took) { metadata[key] = "\(value)" }
        return metadata
    }

    func writeLogLine(to out: inout ByteBuffer, took: TimeAmount) {
        out.writeStaticString("{\"time\":")
        out.writeQuoted(Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(Date()))
        for case (let key, let value?) in loggedTexts {
            out.writeKey(key)
            out.writeQuoted(value)
        }
        for (key, value) in loggedNumbers(took: took) {
            out.writeKey(key)
            out.writeString(String(value))
        }
        out.writeStaticString("}\n")
    }
}

extension ByteBuffer {
    fileprivate mutating func writeKey(_ key: String) {
        writeStaticString(",\"")
        writeString(key)
        writeStaticString("\":")
    }

    fileprivate mutating func writeQuoted(_ text: String) {
        writeStaticString("\"")
        for byte in text.utf8 {
            if byte < ASCII.space || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
                writeString((byte < 16 ? "\\u000" : "\\u00") + String(byte, radix: 16))
            } else {
                writeInteger(byte)
            }
        }
        writeStaticString("\"")
    }
}
