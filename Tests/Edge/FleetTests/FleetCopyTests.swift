import ApusFleet
import ApusPrimitives
import EdgeSimulation
import TestSupport
import Testing

/// A checksum stands in for Ed25519.
enum Toy {
    static let models = (try? (1...3).map { try SyntheticRoad.model(steps: $0) }) ?? []

    static func signature(_ message: [UInt8]) -> [UInt8] { ByteWriter.bytes { $0.write(CRC32C.checksum(message)) } }

    static func signed(_ version: Int) -> SignedModel {
        let model = models[version % models.count]
        return SignedModel(
            version: version, model: model,
            signature: signature(SignedModel.message(version: version, bytes: model.bytes)))
    }

    /// A node, and its connection.
    struct Node {
        var copy = FleetCopy()
        var sent = FleetCopy.Sent()

        mutating func offer(from above: FleetCopy, isChosen: Bool = true) throws -> FleetOffer {
            var health = NodeHealth()
            (health[.generation], health[.stable], health[.trial]) = (
                copy.generation, copy.stable?.version ?? 0, copy.trial?.version ?? 0
            )
            var reader = ByteReader(ByteWriter.bytes(above.offer(to: health, isChosen: isChosen, sent: &sent).write))
            return try FleetOffer(from: &reader)
        }

        @discardableResult
        mutating func accept(_ offer: FleetOffer) -> ModelRejection? { copy.accept(offer) { $0 == signature($1) } }

        mutating func sync(with above: FleetCopy, isChosen: Bool = true) throws {
            accept(try offer(from: above, isChosen: isChosen))
        }
    }
}

struct FleetCopyTests {
    private var state = FleetState()
    private var node = Toy.Node()

    init() throws {
        try state.publish(Toy.signed(1), plan: nil)
        try node.sync(with: state.copy)
    }

    @Test mutating func `only changes are sent`() throws {
        try state.set(["a": "1", "b": "2"])
        try node.sync(with: state.copy)
        try state.set(["a": "1", "b": nil])
        try state.publish(Toy.signed(2), plan: TrialPlan())
        let offer = try node.offer(from: state.copy)
        #expect(offer.settings?.entries.keys.sorted() == ["b"])
        #expect(offer.updates.map(\.base) == [1])
        node.accept(offer)
        #expect(node.copy.active == Toy.signed(2) && node.copy.settings.values == ["a": "1"])
        #expect(ByteWriter.bytes(try node.offer(from: state.copy).write).count <= 12)
    }

    @Test mutating func `a model is sent in full when its base is no longer known`() throws {
        for version in 2...FleetCopy.maxFormer + 2 { try state.publish(Toy.signed(version), plan: nil) }
        #expect(try node.offer(from: state.copy).updates.map(\.base) == [0])
    }

    @Test mutating func `no changed byte of an update is accepted`() throws {
        try state.publish(Toy.signed(2), plan: nil)
        let offer = try node.offer(from: state.copy)
        for place in offer.updates[0].body.indices {
            var changed = offer
            changed.updates[0].body[place] ^= 0x80
            #expect(node.accept(changed)?.version == 2)
        }
        var renumbered = offer
        (renumbered.stable, renumbered.updates[0].version) = (7, 7)
        #expect(node.accept(renumbered)?.reason == .signature)
        #expect(node.copy.active == Toy.signed(1))
        // The model is then sent once in full, and not again.
        let whole = try node.offer(from: state.copy)
        #expect(try whole.updates.map(\.base) == [0] && node.offer(from: state.copy).updates.isEmpty)
        #expect(node.accept(whole) == nil)
        #expect(node.copy.active == Toy.signed(2))
    }

    @Test mutating func `an older or rolled-back model is not accepted again, even after a restart`() throws {
        var old = state.copy.whole
        try state.publish(Toy.signed(2), plan: nil)
        try state.publish(Toy.signed(3), plan: TrialPlan())
        var tried = state.copy.whole
        try node.sync(with: state.copy)
        state.takeBack(3, because: "it is worse")
        try node.sync(with: state.copy)
        node.copy = FleetCopy(restoring: node.copy.whole) { $0 == Toy.signature($1) }
        (old.generation, tried.generation) = (100, 100)
        #expect(node.accept(old)?.reason == .replayed)
        #expect(node.accept(tried)?.reason == .replayed)
        #expect(node.copy.active == Toy.signed(2))
    }

    @Test mutating func `nodes follow the store again after it is restored from a backup`() throws {
        var restored = state
        for value in 1...3 { try state.set(["lost": "\(value)"]) }
        try node.sync(with: state.copy)
        var (ahead, level) = (node, node)
        try restored.set(["kept": "1"])
        var overtaken = restored
        var health = NodeHealth()
        (health[.generation], health[.stable]) = (ahead.copy.generation, 5)
        overtaken.overtake(health)
        #expect(overtaken.lastVersion == 5)
        try ahead.sync(with: overtaken.copy)
        #expect(ahead.copy.settings.values == ["kept": "1"])
        for value in 2...3 { try restored.set(["kept": "\(value)"]) }
        for _ in 1...2 { try level.sync(with: restored.copy) }
        #expect(level.copy.settings.values == ["kept": "3"])
    }

    @Test mutating func `settings have a size limit`() throws {
        try state.set(["a": String(repeating: "x", count: FleetSettings.maxBytes - 1)])
        let before = state
        #expect(throws: EdgeError.self) { try state.set(["b": ""]) }
        #expect(state == before)
    }

    @Test(arguments: Search.seeds(3, of: 1...300))
    mutating func `nodes and a roaming device converge despite lagging centers and lost replies`(seed: UInt64) throws {
        var (random, nodes, device, past) = (SeededRandom(seed: seed), [node, node], Toy.Node(), [state])
        for _ in 0..<200 {
            let place = Int(random.next() % 2)
            let before = nodes[place].copy.stable?.version ?? 0
            switch random.next() % 8 {
            case 0, 1:
                let changes = (0..<30).map { _ in
                    ("k\(random.next() % 200)", random.next() % 3 == 0 ? "\(random.next())" : nil)
                }
                try state.set(Dictionary(changes) { $1 })
            case 2 where state.trial == nil:
                try state.publish(Toy.signed(state.lastVersion + 1), plan: place == 0 ? nil : TrialPlan())
            case 2: state.takeBack(state.copy.running, because: "chance")
            case 3:
                _ = try nodes[place].offer(from: state.copy)
                nodes[place].sent = FleetCopy.Sent()
            case 4:
                device.sent = FleetCopy.Sent()
                try device.sync(with: nodes[place].copy)
            default:
                nodes[place].sent = FleetCopy.Sent()
                let lagging = past.suffix(5).randomElement(using: &random) ?? state
                #expect(nodes[place].accept(try nodes[place].offer(from: lagging.copy, isChosen: place == 0)) == nil)
            }
            past.append(state)
            #expect(nodes[place].copy.stable?.version ?? 0 >= before && nodes[1].copy.trial == nil)
        }
        (nodes[0].sent, device.sent) = (FleetCopy.Sent(), FleetCopy.Sent())
        try nodes[0].sync(with: state.copy)
        try device.sync(with: nodes[0].copy)
        #expect(device.copy.settings.values == state.copy.settings.values && device.copy.active == state.copy.active)
    }

    @Test func `only the changed health fields are sent`() throws {
        var (old, heard) = (NodeHealth(), NodeHealth())
        (old[.stable], heard[.stable]) = (4, 4)
        var new = old
        #expect(ByteWriter.bytes { new.write(since: old, to: &$0) } == [0])
        new[.queued] = 9
        var reader = ByteReader(ByteWriter.bytes { new.write(since: old, to: &$0) })
        #expect(reader.remaining == 2)
        try heard.update(from: &reader)
        #expect(heard == new)
    }
}
