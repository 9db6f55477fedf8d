/// A header value with variables that are replaced for each request.
package struct HeaderTemplate: Hashable, Sendable {
    package enum Party: Hashable, Sendable {
        /// The original client, even behind a trusted proxy.
        case client
        /// The other end of the connection.
        case peer
        case gateway
        /// The upstream instance, which is known only for a response.
        case instance
    }

    package enum Variable: Hashable, Sendable {
        case address(Party)
        case port(Party)
        case addressAndPort(Party)
        case scheme, method, version
        /// The host of the request, in lower case and without the port.
        case host
        case authority
        /// The path with the query, the path, and the query, as the client sent them.
        case target, path, query
        case requestID, traceID, route, service, hostName
        /// The status, which is known only in a response.
        case status
        case requestHeader(String)
        case responseHeader(String)
        case cookie(String)
        case queryParameter(String)
        /// The start of the request: in RFC 3339, in seconds since 1970, and the first digits of its fraction.
        case startTime, startSeconds
        case startFraction(digits: Int)
    }

    package enum Part: Hashable, Sendable {
        case text(String)
        /// The first of the variables that is not empty.
        case value([Variable], maxBytes: Int)

        package static func variable(_ variable: Variable) -> Part { .value([variable], maxBytes: .max) }
    }

    package let parts: [Part]

    package init(_ parts: [Part]) { self.parts = parts }

    /// The value, if it has no variables.
    package var constant: String? {
        var result = ""
        for part in parts {
            guard case .text(let text) = part else { return nil }
            result += text
        }
        return result
    }

    package func render(_ value: (Variable) -> String?) -> String {
        var result = ""
        for part in parts {
            switch part {
            case .text(let text): result += text
            case .value(let variables, let maxBytes):
                let found = variables.compactMap(value).first { !$0.isEmpty } ?? ""
                result += String(decoding: found.utf8.prefix(maxBytes), as: UTF8.self)
            }
        }
        return result
    }
}
