extension DashboardTemplate {
    static let sale = frame(saleContent, link: #"<a href="/">Services and orders</a>"#, refreshMilliseconds: 500)

    private static let saleContent = """

        <p class="summary"><strong class="{{health}}">{{summary}}</strong></p>
        {{#breaches}}<p class="reason">{{.}}</p>{{/breaches}}
        <section aria-labelledby="orders">
        <h2 id="orders">Orders</h2>
        <ul class="services">
        {{#cards}}
        \(card)
        {{/cards}}
        </ul>
        </section>
        <section aria-labelledby="stock">
        <h2 id="stock">Stock</h2>
        {{^products}}<p class="empty">The inventory is not responding.</p>{{/products}}
        <ul class="services">
        {{#products}}
        <li class="queue">
        <h3>{{stock.name}}</h3>
        <meter aria-label="available" max="{{total}}" value="{{stock.available}}"></meter>
        <dl><div><dt>available</dt><dd>{{stock.available}}</dd></div><div><dt>reserved</dt><dd>{{stock.reserved}}</dd></div>\
        <div><dt>sold</dt><dd>{{stock.sold}}</dd></div><div><dt>in line</dt><dd>{{stock.waiting}}</dd></div></dl>
        </li>
        {{/products}}
        </ul>
        </section>

        """
}
