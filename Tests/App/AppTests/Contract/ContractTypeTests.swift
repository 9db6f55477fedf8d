import ApusTesting
import Foundation
import Testing

@testable import ApusApp

/// The discovery of types, and the verdicts on their changes.
struct ContractTypeTests {
    private enum Place: CaseIterable {
        case state, signal, workflow, event, internalRequest, internalResponse, publicRequest, publicResponse
    }

    @TaskLocal private static var place = Place.state

    /// An application that uses a type in the current place.
    private enum Using<Value: Codable & Sendable>: App {
        enum Part: Component {
            static var name: String { "part" }
            static var subscriptions: [any AnyEvent] { place == .event ? [Event<Value>("e")] : [] }

            static func build(_ app: ComponentContext) throws {
                let taking = RPCMethod<Value, NoContent>("Part.Call")
                let giving = RPCMethod<NoContent, Value>("Part.Call")
                switch place {
                case .state: _ = app.saga("s", of: Value.self, steps: [.task("t") { _, _ in }])
                case .signal:
                    let step = SagaStep<Int>.wait(for: SagaSignal<Value>("go"), timeout: nil, receive: { _, _ in })
                    _ = app.saga("s", of: Int.self, steps: [step])
                case .workflow:
                    let worker = try WorkflowWorker(database: app.database, owner: "w")
                    worker.register(Workflow<Value, Value>("w") { input, _ in input })
                    app.run([worker])
                case .event: app.on(Event<Value>("e")) { _, _ in }
                case .internalRequest: app.serve(taking) { _ in NoContent() }
                case .internalResponse: app.serve(giving) { _ in throw CancellationError() }
                case .publicRequest: app.expose(taking, to: .users) { _ in NoContent() }
                case .publicResponse: app.expose(giving, to: .users) { _ in throw CancellationError() }
                }
            }
        }

        static var name: String { "using" }
        static var components: [any Component.Type] { [Part.self] }
    }

    /// Returns the places in which the change from one type to the other is incompatible.
    private func broken<Old: Codable & Sendable, New: Codable & Sendable>(_ old: Old.Type, _ new: New.Type) async throws
        -> [Place]
    {
        var places: [Place] = []
        for place in Place.allCases {
            let changes = try await Self.$place.withValue(place) {
                try await AppContract.of(Using<New>.self).changes(since: AppContract.of(Using<Old>.self))
            }
            if changes.contains(where: { !$0.isCompatible }) { places.append(place) }
        }
        return places
    }

    /// Returns a line for each definition, with `!` after an opaque one.
    private func outline(_ type: any Decodable.Type) -> [String] {
        func text(_ fields: [AppContract.Field]) -> String {
            fields.map { "\($0.name)\($0.optional == true ? "?" : ""): \($0.type)" }.joined(separator: ", ")
        }
        let catalog = TypeCatalog()
        _ = catalog.expression(for: type)
        return catalog.definitions().map { definition in
            let cases = definition.cases?.map { item in
                let value = item.value.map { "=" + ($0.stringValue ?? "\($0.integerValue ?? -1)") } ?? ""
                return item.name + value + (item.fields.map { "(\(text($0)))" } ?? "")
            }
            let body = definition.type ?? definition.fields.map(text) ?? cases?.joined(separator: " | ") ?? ""
            return "\(definition.name)\(definition.opaque == nil ? "" : "!") { \(body) }"
                .replacing("ContractTypeTests.", with: "")
        }
    }

    private struct Base: Codable { let a: Int, b: String }

    @Test func `an optional field is compatible, but must come last for gRPC clients`() async throws {
        struct Last: Codable { let a: Int64, b: String, c: Date? }
        struct Middle: Codable { let a: Int, c: Int?, b: String }
        struct Numbered: Codable {
            enum CodingKeys: Int, CodingKey { case a = 1, c = 3, b = 2 }
            let a: Int, c: Int?, b: String
        }
        #expect(try await broken(Base.self, Last.self) == [])
        #expect(try await broken([Base].self, [Middle].self) == [.publicRequest, .publicResponse])
        #expect(try await broken(Base.self, Numbered.self) == [])
    }

    @Test func `a required, renamed or retyped field is incompatible`() async throws {
        struct Required: Codable { let a: Int, b: String, c: Int }
        struct Renamed: Codable { let a: Int, c: String? }
        struct Retyped: Codable { let a: Int, b: UUID }
        struct Loosened: Codable { let a: Int, b: String? }
        #expect(try await broken([String: Base].self, [String: Required].self) == Place.allCases)
        #expect(try await broken(Base.self, Renamed.self) == Place.allCases)
        #expect(try await broken(Base.self, Retyped.self) == Place.allCases)
        #expect(try await broken(Loosened.self, Base.self) == Place.allCases)
        #expect(try await broken(Base.self, Loosened.self) == Place.allCases.filter { $0 != .publicRequest })
    }

    @Test func `null instead of a missing field breaks only the clients that read it`() async throws {
        struct Omitted: Codable { var a: Int, b: String? }
        struct Written: Codable {
            var a: Int
            @Nullable var b: String?
        }
        #expect(try await broken(Omitted.self, Written.self) == [.publicResponse])
        #expect(try await broken(Written.self, Omitted.self) == [.publicResponse])
        #expect(try await broken(Base.self, Written.self) == Place.allCases.filter { $0 != .publicRequest })
        #expect(try await broken(Written.self, Base.self) == Place.allCases)
    }

    @Test func `a patch may begin to take null only in a public request`() async throws {
        struct Plain: Codable { var b: String? }
        struct Strict: Codable { var b: Patch<String> }
        struct Clearable: Codable { var b: Patch<String?> }
        struct Wider: Codable { var b: Patch<String>, c: Patch<Int?> }
        struct Retyped: Codable { var b: Patch<Int> }
        #expect(try await broken(Strict.self, Clearable.self) == Place.allCases.filter { $0 != .publicRequest })
        #expect(try await broken(Clearable.self, Strict.self) == Place.allCases)
        #expect(try await broken(Plain.self, Strict.self) == [.publicRequest, .publicResponse])
        #expect(try await broken(Plain.self, Clearable.self) == Place.allCases)
        #expect(try await broken(Strict.self, Wider.self) == [])
        #expect(try await broken(Strict.self, Retyped.self) == Place.allCases)
    }

    @Test func `a new case is compatible only in events and public requests`() async throws {
        enum Two: String, Codable { case a, b }
        enum Three: String, Codable { case c, a, b }
        enum Plain: Codable { case a, b }
        enum Payload: Codable { case a, b, c(Int) }
        let readers = Place.allCases.filter { $0 != .event && $0 != .publicRequest }
        #expect(try await broken(Two.self, Three.self) == readers)
        #expect(try await broken(Plain.self, Payload.self) == readers)
        #expect(try await broken(Three.self, Two.self) == Place.allCases)
        #expect(try await broken(Two.self, Plain.self) == Place.allCases)
    }

    @Test func `raw values count, and the names of types and cases do not`() async throws {
        enum Old: Int, Codable { case a, b }
        enum Renamed: Int, Codable { case x, y }
        enum Shifted: Int, Codable { case c, a, b }
        struct Name: Codable, RawRepresentable { let rawValue: String }
        #expect(try await broken(Old.self, Renamed.self) == [])
        #expect(try await broken(Old.self, Shifted.self) == Place.allCases)
        #expect(try await broken(String.self, Name.self) == [])
    }

    private struct Tree: Codable { let children: [Tree], size: Int }
    private struct WiderTree: Codable { let children: [WiderTree], size: Double }

    @Test func `a change inside a recursive type is reported once`() async throws {
        let changes = try await AppContract.of(Using<WiderTree>.self).changes(since: AppContract.of(Using<Tree>.self))
        #expect(
            changes.map(\.message) == [
                "In the state of the saga `s`, the type of the field `ContractTypeTests.WiderTree.size` changed from `Int` "
                    + "to `Double`. That breaks unfinished `s` sagas. Keep the old type, and add an optional field for the "
                    + "new one."
            ])
    }

    private indirect enum Term: Codable {
        enum CodingKeys: String, CodingKey { case sum = "plus", number, none }
        case sum(Term, right: Term)
        case number(Int, note: String?)
        case none
    }

    private enum Single: String, Codable { case only = "ONLY" }
    private struct Box<Value: Codable>: Codable { let value: Value, tags: Set<Int>, span: Range<Int> }

    @Test func `enums are discovered without CaseIterable, and with their associated values`() {
        #expect(
            outline(Term.self) == ["Term { sum=plus(_0: Term, right: Term) | number(_0: Int, note?: String) | none() }"]
        )
        #expect(
            outline(Box<Single?>.self) == [
                "Box<Optional<Single>> { value: Single?, tags: [Int], span: Range<Int> }", "Single { only=ONLY }",
                "Range<Int> { [0]: Int, [1]: Int }",
            ])
    }

    private struct Email: Codable {
        let text: String

        init(from decoder: any Decoder) throws {
            text = try decoder.singleValueContainer().decode(String.self)
            guard text.contains("@") else { throw CancellationError() }
        }
    }

    private struct Contact: Codable { let id: Int, email: Email, name: String, phone: String? }

    private struct Lenient: Decodable {
        enum CodingKeys: CodingKey { case id, count, size, inner }

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: CodingKeys.self)
            _ = try 100 / members.decode(Int.self, forKey: .id)
            _ = try members.decodeIfPresent(Int.self, forKey: .count) ?? 0
            _ = try? members.decode(Double.self, forKey: .size)
            _ = try members.nestedContainer(keyedBy: CodingKeys.self, forKey: .inner).decode([URL].self, forKey: .id)[0]
        }
    }

    private enum Tagged: Decodable {
        enum CodingKeys: CodingKey { case kind, number }
        case card(Int)
        case cash

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: CodingKeys.self)
            let isCard = try members.decode(String.self, forKey: .kind) == "card"
            self = isCard ? .card(try members.decode(Int.self, forKey: .number)) : .cash
        }
    }

    @Test func `a custom initializer is followed, and a rejection hides no later field`() {
        #expect(
            outline(Contact.self) == [
                "Contact! { id: Int, email: Email, name: String, phone?: String }", "Email! { String }",
            ])
        #expect(outline(Lenient.self) == ["Lenient { id: Int, count?: Int, size?: Double, inner.id: [URL] }"])
        #expect(outline(Tagged.self) == ["Tagged { card(kind: String, number: Int) | cash(kind: String) }"])
    }

    private final class Cycle: Decodable { let next: Cycle }

    private enum NestKey: CodingKey { case value, inner }

    /// With `inner` as a stored property, the compiler would expand it without end.
    private struct Nest<Value: Decodable>: Decodable {
        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: NestKey.self)
            _ = try members.decode(Value.self, forKey: .value)
            _ = try members.decode([Nest<[Value]>].self, forKey: .inner)
        }
    }

    private struct Endless: Decodable {
        init(from decoder: any Decoder) throws {
            var list = try decoder.unkeyedContainer()
            while true { _ = try list.decode(Int.self) }
        }
    }

    @Test func `types without an end are opaque`() {
        #expect(outline(Cycle.self) == ["Cycle! { next: Cycle }"])
        #expect(outline(Endless.self).first?.hasPrefix("Endless! { [0]: Int, [1]: Int") == true)
        let nests = outline(Nest<Int>.self)
        #expect(nests.count == 9 && nests.contains("Nest<Int> { value: Int, inner: [Nest<Array<Int>>] }"))
        #expect(outline(Never.self) == ["Never! {  }"])
    }
}
