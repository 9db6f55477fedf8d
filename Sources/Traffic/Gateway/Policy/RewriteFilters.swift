import ApusTraffic
import NIOHTTP1

struct RewriteFilter: RequestFilter {
    let edits: HeadEdits
    var path: (rewrite: PathRewrite, match: TextMatch, hidden: HiddenPaths)?

    func inspect(_ request: Request) -> Verdict {
        var edits = edits.resolved(for: request)
        if let (rewrite, match, hidden) = path {
            guard let new = rewrite.apply(toSent: request.path, matchedBy: match), hidden.allows(rewritten: new) else {
                return .reply(.notFound)
            }
            edits.target = new + (request.query.map { (new.contains("?") ? "&" : "?") + $0 } ?? "")
        }
        request.edit(edits)
        return .pass
    }
}

final class ResponseEditor: RequestFilter, ExchangeObserver {
    private let edits: HeadEdits

    init(_ edits: HeadEdits) { self.edits = edits }

    func inspect(_ request: Request) -> Verdict {
        if edits.templated == nil {
            request.observe(self)
        } else {
            request.observe(TemplatedResponseEditor(edits, for: request))
        }
        return .pass
    }

    func responseBegan(_ response: inout Response) { response.edit(edits) }
}

struct RedirectFilter: RequestFilter {
    let redirect: Redirection
    let match: TextMatch

    func inspect(_ request: Request) -> Verdict {
        var response = LocalReply(status: redirect.status, text: [])
        let path =
            redirect.path == nil ? request.path : RoutingPath.source(forRewriting: request.path, matchedBy: match)
        let location = redirect.location(
            isTLS: request.isSecure, authority: request.clientAuthority, path: path, query: request.query,
            matchedBy: match)
        response.headers.append(("location", location))
        return .reply(response)
    }
}

extension HeadEdits {
    init(_ changes: HeaderChanges) {
        self.init(
            remove: changes.remove, set: changes.set.map { ($0.name, $0.value) },
            add: changes.add.map { ($0.name, $0.value) }, authority: changes.authority)
        if (changes.set + changes.add).contains(where: { $0.template != nil }) { templated = changes }
    }
}

extension LocalReply {
    init(status: Int, text: [UInt8]) {
        self.init(
            status: status, reason: HTTPResponseStatus(statusCode: status).reasonPhrase,
            headers: text.isEmpty ? [] : [("content-type", "text/plain; charset=utf-8")], body: text)
    }
}
