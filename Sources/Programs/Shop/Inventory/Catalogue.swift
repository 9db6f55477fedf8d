/// The sample products. They are written only into an empty database, so later changes are kept.
enum Catalogue {

    static let entries: [CatalogProduct] = [
        .init(
            id: "nest-box", name: "Swift nest box",
            description: "Larch, with a flat entrance under the eaves. Takes a drill, four screws and a ladder.",
            price: Money(4_900), available: 2_000),
        .init(
            id: "binoculars", name: "Binoculars 8×42",
            description: "Bright enough for the last light, when they climb to sleep.", price: Money(18_900),
            available: 400),
        .init(
            id: "field-guide", name: "Field guide to European birds",
            description: "Waterproof, 480 pages; the swifts begin on page 212.", price: Money(2_495), available: 3_000),
        .init(
            id: "sky-notebook", name: "Sky notebook",
            description: "Dotted pages that lie flat and take a pencil in the rain.", price: Money(1_250),
            available: 5_000),
        .init(
            id: "call-player", name: "Call player",
            description: "Plays the calls of a colony at dusk, to show newcomers a free box.", price: Money(3_990),
            available: 600),
        .init(
            id: "enamel-mug", name: "Enamel mug",
            description: "White, with a small black sickle of wings. Survives the balcony.", price: Money(1_490),
            available: 4_000),
        .init(
            id: "wind-vane", name: "Wind vane",
            description: "Forged by hand; turns from the first breath of air.", price: Money(12_900), available: 150),
        .init(
            id: "window-film", name: "Window film",
            description: "Dots that birds see and you soon do not. Ten square metres.", price: Money(3_450),
            available: 1_200),
        .init(
            id: "rescue-kit", name: "Rescue kit",
            description: "A box, a cloth, a guide and the numbers to call when one is on the ground.",
            price: Money(2_990), available: 800),
        .init(
            id: "star-map", name: "Rotating star map",
            description: "For the hours after the birds have gone up out of sight.", price: Money(1_990),
            available: 2_500),
        .init(
            id: "rain-jacket", name: "Rain jacket",
            description: "Packs into its own pocket; quiet cloth that does not rustle.", price: Money(9_900),
            available: 300),
        .init(
            id: "first-light-print", name: "Print “First light”",
            description: "A linocut, numbered and signed. There are ten.", price: Money(24_000), available: 10),
    ]
}
