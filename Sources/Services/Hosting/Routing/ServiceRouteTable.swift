import ApusRPC
import Foundation
import HTTPTypes
import Hummingbird
import HummingbirdCore

/// The route that a request is for.
struct RouteMatch: Sendable {
    let route: Route
    /// The values of the route's variable segments, decoded.
    var parameters: Parameters = Parameters()
    /// The target in its normal spelling, if the request has another one; or why it is invalid.
    var respelledTarget: Result<String, Problem>?
    /// The methods that the path has routes for, if the request's is none of them.
    var allowedMethods: [String] = []
    /// The pattern of the routes that have `allowedMethods`.
    var allowedPattern: String?
}

/// The routes of an HTTP port. Each request is matched here once, as soon as its head has arrived.
///
/// The path selects among the patterns, segment by segment and the most specific first, and then the method selects the
/// route. Empty segments are ignored. A HEAD request takes the route of GET unless it has its own.
final class ServiceRouteTable: Sendable {
    private typealias Bytes = UnsafeBufferPointer<UInt8>

    // Safe: it changes only while the table is being built.
    private final class Node: @unchecked Sendable {
        var children: [(segment: PathSegment, node: Node)] = []
        var routes: [(method: HTTPRequest.Method, route: Route)] = []

        func child(for segment: PathSegment) -> Node {
            if let known = children.first(where: { $0.segment.hasSameShape(as: segment) }) { return known.node }
            let node = Node()
            let index: Int = children.firstIndex { $0.segment.kind > segment.kind } ?? children.endIndex
            children.insert((segment, node), at: index)
            return node
        }

        func route(for method: HTTPRequest.Method) -> Route? {
            routes.first { $0.method == method }?.route ?? (method == .head ? route(for: .get) : nil)
        }
    }

    private static let slash: UInt8 = UInt8(ascii: "/")

    private let root: Node = Node()
    private let unmatched: Route
    private let spelling: TargetSpelling

    /// - Parameter unmatched: handles the requests that have no route, since middleware may respond to them.
    /// - Precondition: no two routes have the same method and the same pattern.
    init(_ routes: [(method: HTTPRequest.Method, path: RouterPath, route: Route)], unmatched: Route) {
        self.unmatched = unmatched
        spelling = TargetSpelling(routes.map(\.path))
        for (method, path, route) in routes {
            let node: Node = path.components.reduce(root) { $0.child(for: PathSegment($1)) }
            precondition(!node.routes.contains { $0.method == method }, "\(method) \(path) has two handlers")
            node.routes.append((method, route))
        }
    }

    func match(_ method: HTTPRequest.Method, _ target: String) -> RouteMatch {
        guard TargetSpelling.hasEscapes(target) else { return match(method, spelled: target) }
        do {
            let respelled: String = try spelling.respelled(target)
            var found: RouteMatch = match(method, spelled: respelled)
            found.respelledTarget = .success(respelled)
            return found
        } catch {
            return RouteMatch(route: unmatched, respelledTarget: .failure(error))
        }
    }

    private func match(_ method: HTTPRequest.Method, spelled target: String) -> RouteMatch {
        // A client of a proxy sends the whole URL.
        var text: String = target.utf8.first == Self.slash ? target : URI(target).path
        return text.withUTF8 { bytes in
            let path = Bytes(rebasing: bytes.prefix { $0 != UInt8(ascii: "?") })
            var values: [Range<Int>] = []
            guard let node = Self.find(path, from: 0, below: root, values: &values) else {
                return RouteMatch(route: unmatched)
            }
            guard let route = node.route(for: method) else {
                let methods: [String] = node.routes.flatMap {
                    $0.method == .get ? ["GET", "HEAD"] : [$0.method.rawValue]
                }
                let pattern: String? = node.routes[0].route.pattern
                return RouteMatch(route: unmatched, allowedMethods: Set(methods).sorted(), allowedPattern: pattern)
            }
            var found = RouteMatch(route: route)
            for case let (name?, range) in zip(route.parameterNames, values) {
                let value: String = Self.decoded(path[range], isCatchAll: name == Parameters.recursiveCaptureKey)
                found.parameters.append(key: name, value: value[...])
            }
            return found
        }
    }

    /// Returns the node that has the routes for the rest of a path, and appends the ranges of its variable parts.
    private static func find(_ path: Bytes, from start: Int, below node: Node, values: inout [Range<Int>]) -> Node? {
        guard let range = segment(of: path, from: start) else { return node.routes.isEmpty ? nil : node }
        for (segment, child) in node.children where segment.matches(path[range]) {
            var end: Int = range.upperBound
            if segment.kind == .catchAll {
                // It ends at the first segment with which the pattern can go on, which keeps the search linear.
                while let next = self.segment(of: path, from: end),
                    !child.children.contains(where: { $0.segment.matches(path[next]) })
                { end = next.upperBound }
            }
            if segment.isVariable {
                values.append(range.lowerBound + segment.prefix.count..<end - segment.suffix.count)
            }
            if let found = find(path, from: end, below: child, values: &values) { return found }
            if segment.isVariable { values.removeLast() }
        }
        return nil
    }

    private static func segment(of path: Bytes, from start: Int) -> Range<Int>? {
        guard let first = path[start...].firstIndex(where: { $0 != slash }) else { return nil }
        return first..<(path[first...].firstIndex(of: slash) ?? path.count)
    }

    /// Percent-decodes a parameter. In a catch-all, `%2F` stays escaped, so that it cannot be mistaken for a separator.
    private static func decoded(_ bytes: Slice<Bytes>, isCatchAll: Bool) -> String {
        let text = String(decoding: Bytes(rebasing: bytes), as: UTF8.self)
        guard bytes.contains(UInt8(ascii: "%")) else { return text }
        guard isCatchAll else { return text.removingPercentEncoding ?? text }
        return text.components(separatedBy: "/").map {
            ($0.removingPercentEncoding ?? $0).replacingOccurrences(of: "/", with: "%2F")
        }.joined(separator: "/")
    }
}
