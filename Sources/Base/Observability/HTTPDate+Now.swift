public import ApusPrimitives
import Foundation

extension HTTPDate {
    /// By the wall clock: what the `Date` field of an answer says.
    public static var now: HTTPDate { HTTPDate(unixSeconds: Int64(time(nil))) }
}
