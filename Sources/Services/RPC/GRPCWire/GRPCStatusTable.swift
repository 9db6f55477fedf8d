import ApusGRPC

enum GRPCStatusTable {
    /// A status or a code may occur in several rows. Lookups in either direction use the first row that matches.
    private static let rows: [(status: Int, code: GRPCCode)] = [
        (400, .invalidArgument), (422, .invalidArgument), (415, .invalidArgument),
        (401, .unauthenticated), (403, .permissionDenied),
        (404, .notFound), (410, .notFound),
        (409, .aborted), (409, .alreadyExists),
        (412, .failedPrecondition), (428, .failedPrecondition), (416, .outOfRange),
        (429, .resourceExhausted), (413, .resourceExhausted),
        (499, .cancelled),
        (500, .internalError), (500, .unknown), (500, .dataLoss),
        (501, .unimplemented), (405, .unimplemented),
        (503, .unavailable), (502, .unavailable),
        (504, .deadlineExceeded), (408, .deadlineExceeded),
    ]

    static func code(of status: Int) -> GRPCCode {
        rows.first { $0.status == status }?.code ?? (status < 500 ? .failedPrecondition : .unknown)
    }

    static func status(of code: GRPCCode) -> Int { rows.first { $0.code == code }?.status ?? 500 }
}
