import ApusHosting
import ApusRPC
import Foundation
import Testing

struct FormFieldsTests {
    private enum Size: String, Decodable { case small, large }

    private struct Line: Decodable, Equatable {
        let product: String
        let quantity: UInt8
    }

    private struct Address: Decodable, Equatable {
        let city: String
    }

    private struct Order: Decodable, Equatable {
        var name: String
        var note: String?
        var isGift = false
        var age: Int?
        var price: Decimal?
        var day: Date?
        var size: Size?
        var id: UUID?
        var tags: [Int] = []
        var address: Address?
        var lines: [Line] = []
    }

    private func errors(_ text: String) throws -> FieldErrors {
        let form = try FormFields(encoded: text)
        let problem = try #require(throws: Problem.self) { try form.decode(Order.self) }
        return try form.rejected(by: problem).errors
    }

    @Test func `blank and absent fields are nil, false or empty`() throws {
        let form = try FormFields(encoded: "name=&note=&age=+&price=&day=&size=&id=&tags=&address.city=&button=save")
        #expect(try form.decode() == Order(name: ""))
    }

    @Test func `fields are read as browsers send them`() throws {
        let form = try FormFields(
            encoded: "name=007&note=a+b%2B&isGift=0&isGift=on&age=+%2B07&price=.10&day=1970-01-02T00%3A01&size=large"
                + "&tags=1&tags%5B%5D=2&address.city=Bern&lines[0].product=mug&lines[0].quantity=2"
                + "&lines[1].product=&lines[1].quantity=&lines[7][product]=pen&lines[7][quantity]=1")
        let expected = Order(
            name: "007", note: "a b+", isGift: true, age: 7, price: Decimal(string: "0.1"),
            day: Date(timeIntervalSince1970: 86_460), size: .large, tags: [1, 2], address: Address(city: "Bern"),
            lines: [Line(product: "mug", quantity: 2), Line(product: "pen", quantity: 1)])
        #expect(try form.decode() == expected)
    }

    @Test func `each invalid field is named`() throws {
        let found = try errors(
            "age=1.5&price=1,5&day=2027-02-30&note=a&note=b&lines[3].product=a&lines[3].quantity=256")
        #expect(found["name"] == "is required")
        #expect(found["age"] == "must be a whole number")
        #expect(found["price"] == "must be a number, such as 1.5")
        #expect(found["day"] == "must be a date, such as 2027-01-31")
        #expect(found["note"] == "is given 2 times")
        #expect(found["lines[3].quantity"] == "must be at most 255")
        #expect(found["isGift"] == nil)
        #expect(try errors("name=a&size=huge")["size"] == "must be one of: small, large")
        #expect(try errors("name=a&id=7")["id"] != nil)
    }

    @Test func `an error that names no field is thrown again`() {
        #expect(throws: Problem.conflict("Sold out.")) {
            try ([:] as FormFields).rejected(by: Problem.conflict("Sold out."))
        }
    }

    @Test func `too many fields and invalid text are rejected`() throws {
        #expect(try FormFields(encoded: String(repeating: "a=1&", count: 1_000)).values("a").count == 1_000)
        for text in [String(repeating: "a=1&", count: 1_001), "a=%FF", "a=%"] {
            #expect(#expect(throws: Problem.self) { try FormFields(encoded: text) }?.status == 400)
        }
    }
}
