import ArgumentParser

/// The name of a new package, and the Swift identifier that is derived from it.
struct ProjectName {
    /// Leaves room for a prefix within the limit of `App.name`.
    private static let maxLength: Int = 28
    /// Keywords, types that an application uses, and the modules and directories of its build.
    private static let reserved: Set<Substring> = Set(
        """
        any anyobject protocol self type main package sources tests modules modulecache index plugins
        array bool codable data date decodable decoder dictionary double duration encodable encoder error int optional
        result sendable set string task void
        anyevent app broker caller component componentcontext event nocontent problem request response rpcmethod sagaoutcome
        explorationoptions setting sqlmigration stepmethod issue suite test booking bookingrequest bookings mailer seat seats
        algorithms argumentparser asyncalgorithms asynchttpclient atomics builtin collections configuration coremetrics
        crypto darwin dispatch distributed foundation glibc grdb httptypes instrumentation logging metrics network numerics
        observation servicelifecycle synchronization system testing tracing x509 xctest
        """.split(whereSeparator: \.isWhitespace))
    private static let reservedPrefixes: [String] = ["apus", "hummingbird", "nio", "swift"]

    let text: String
    /// The name of the application's type, module and executable: `MyShop` for `my-shop`.
    let identifier: String

    init(_ text: String, dependingOn apus: ApusDependency) throws {
        guard text.count <= Self.maxLength, text.allSatisfy(\.isASCII),
            text.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._\-]*/) != nil
        else {
            throw ValidationError(
                "a name has 1 to \(Self.maxLength) ASCII letters, digits, dashes, dots and underscores, such as my-app")
        }
        guard ![apus.identity, apus.name, "hummingbird", "yams"].contains(text.lowercased()) else {
            throw ValidationError("'\(text)' is the name of a package that the application depends on; choose another")
        }
        let joined = text.split { "-._".contains($0) }.map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
        let key = joined.lowercased()
        let isReserved = Self.reserved.contains(key[...]) || Self.reservedPrefixes.contains { key.hasPrefix($0) }
        self.text = text
        identifier = isReserved || key.first?.isNumber == true ? "My" + joined : joined
    }
}
