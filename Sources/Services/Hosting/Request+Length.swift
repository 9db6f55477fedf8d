import HTTPTypes
import Hummingbird

extension Request {
    /// The value of its only `Content-Length`. The subscript of `HTTPFields` takes much longer, to join repeated fields.
    var declaredLength: Int? {
        var length: Int?
        var count: Int = 0
        for field in headers where field.name == .contentLength {
            length = Int(field.value)
            count += 1
        }
        return count == 1 ? length : nil
    }
}
