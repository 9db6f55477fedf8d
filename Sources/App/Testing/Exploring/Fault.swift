/// A kind of fault that `App.explore` injects at a commit or a call.
public struct Fault: Hashable, Sendable, CustomStringConvertible {
    /// Its letter in a seed.
    let code: Character
    /// The text by which a timeline shows it.
    public let description: String

    /// The process crashes before it commits or sends a request, and restarts after a second.
    public static let crashBefore: Fault = Fault(code: "A", description: "it crashes just before")
    /// The process crashes after it has committed, or before it gets the response.
    public static let crashAfter: Fault = Fault(code: "B", description: "it crashes just after")
    /// The called process crashes when the request arrives.
    public static let calleeCrashBefore: Fault = Fault(code: "C", description: "the callee crashes on arrival")
    /// The called process crashes after its handler has returned.
    public static let calleeCrashAfter: Fault = Fault(code: "D", description: "the callee crashes before it responds")
    /// The connection breaks before the request arrives.
    public static let lostRequest: Fault = Fault(code: "E", description: "the request is lost")
    /// The connection breaks before the response arrives.
    public static let lostResponse: Fault = Fault(code: "F", description: "the response is lost")
    /// A safe or idempotent request, or an event, arrives again after a second.
    public static let duplicatedRequest: Fault = Fault(code: "G", description: "the request is duplicated")
    /// The request takes 200 ms, so that later ones overtake it.
    public static let reorderedRequest: Fault = Fault(code: "H", description: "the request is overtaken")
    /// The request arrives after `ExplorationOptions.delay`, when its caller has given up.
    public static let delayedRequest: Fault = Fault(code: "I", description: "the request is delayed")
    /// The response arrives after `ExplorationOptions.delay`.
    public static let delayedResponse: Fault = Fault(code: "J", description: "the response is delayed")
    /// The transaction commits, but throws `SQLError.Code.outcomeUnknown`.
    public static let unconfirmedCommit: Fault = Fault(code: "K", description: "the outcome is reported as unknown")
    /// The transaction rolls back, and throws `SQLError.Code.outcomeUnknown`.
    public static let lostCommit: Fault = Fault(code: "L", description: "it rolls back with an unknown outcome")
    /// The transaction rolls back and its body runs again after 200 ms, as after a serialization conflict. Others overtake it.
    public static let repeatedTransaction: Fault = Fault(
        code: "M", description: "it rolls back, and runs again after 200 ms")
    /// The process stops for `ExplorationOptions.delay`, and a second instance starts in its place.
    public static let pause: Fault = Fault(code: "N", description: "it is paused and replaced")
    /// The time of day of the process jumps an hour ahead.
    public static let clockJumpForward: Fault = Fault(code: "O", description: "its clock jumps an hour ahead")
    /// The time of day of the process jumps an hour back.
    public static let clockJumpBack: Fault = Fault(code: "P", description: "its clock jumps an hour back")
    /// Another instance of the process starts on the same data.
    public static let secondInstance: Fault = Fault(code: "Q", description: "a second instance starts")

    /// All kinds, in the order in which they are tried.
    public static let all: [Fault] = [
        lostResponse, lostRequest, duplicatedRequest, unconfirmedCommit, lostCommit, repeatedTransaction,
        reorderedRequest, crashAfter, crashBefore, calleeCrashAfter, calleeCrashBefore, delayedRequest, delayedResponse,
        clockJumpForward, clockJumpBack, secondInstance, pause,
    ]

    private static let byCode: [Character: Fault] = Dictionary(uniqueKeysWithValues: all.map { ($0.code, $0) })

    static func named(_ code: Character) -> Fault? { byCode[code] }
}
