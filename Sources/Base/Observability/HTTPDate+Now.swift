package import ApusPrimitives
import Foundation

extension HTTPDate {
    /// The current wall-clock time, as for the `Date` header of a response.
    package static var now: HTTPDate { HTTPDate(unixSeconds: Int64(time(nil))) }
}
