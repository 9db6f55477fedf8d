package import ApusResilience

extension SQLError: ClassifiedError {
    package var failureClass: FailureClass {
        switch code {
        case .invalidStatement, .noSuchColumn, .misuse: .programError
        // A statement that is always too slow, or that is not allowed, must run out of attempts.
        case .interrupted, .readOnly, .permissionDenied: .temporary
        case .closed, .outcomeUnknown: .outage
        // Without a statement, the error concerns a single value that could not be decoded.
        case .corrupt: sql == nil ? .temporary : .outage
        default: retry == .never ? .temporary : .outage
        }
    }
}
