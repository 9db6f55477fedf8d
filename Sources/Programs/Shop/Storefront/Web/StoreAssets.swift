import ApusApp

enum StoreAssets {
    /// Updates a live page in place, which keeps the focus and lets a screen reader announce the change.
    static let script: HTML = """
        async function update() {
          const response = await fetch(location.href, { headers: { "Apus-Poll": "1" }, signal: AbortSignal.timeout(15000) });
          if (response.redirected) return location.reload();
          if (!response.ok) throw new Error(response.statusText);
          const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
          const isPending = "pending" in fresh.body.dataset;
          for (const shown of document.querySelectorAll(isPending ? "[data-live]" : "[data-live], #menu")) {
            const next = fresh.getElementById(shown.id);
            if (next && !shown.isEqualNode(next)) shown.replaceChildren(...next.childNodes);
          }
          document.body.toggleAttribute("data-pending", isPending);
          if (isPending) poll(1000);
        }
        const poll = delay => setTimeout(() => update().catch(() => poll(3000)), delay);
        // A page from the back/forward cache has idempotency keys that were already used.
        addEventListener("pageshow", event => { if (event.persisted) location.reload(); });
        // stop() cancels the Refresh header, which is for browsers without JavaScript.
        if ("pending" in document.body.dataset) addEventListener("load", () => setTimeout(() => { stop(); poll(300); }));
        """

    /// The style sheet. It also covers `StoreParts`.
    static let style: HTML = """
        :root { color-scheme: light dark; font: 100%/1.5 Inter, system-ui, sans-serif; --page: #faf9f7; --card: #fff; --text: #1a1d26;
          --muted: #5a606e; --line: #e4e2de; --edge: #858a96; --accent: #2f4fc4; --good: #17683c; --warning: #825000; --bad: #b3261e;
          --sky: 55% 91%; --hill: 38% 83%; --sun: 70% 96%; --ink: 38% 25%; --body: 60% 99% }
        @media (prefers-color-scheme: dark) { :root { --page: #111318; --card: #1a1d24; --text: #eceef3; --muted: #a3a9b7; --line: #2c303a;
          --edge: #737a89; --accent: #9db2ff; --good: #6fd39b; --warning: #f0be62; --bad: #ff9a91;
          --sky: 26% 19%; --hill: 26% 15%; --sun: 28% 25%; --ink: 60% 84%; --body: 28% 31% } }
        * { box-sizing: border-box; margin: 0; min-width: 0 }
        body { display: flex; flex-direction: column; min-height: 100vh; background: var(--page); color: var(--text); overflow-wrap: anywhere }
        header, main, footer { padding: 1rem max(1rem, 50% - 37rem) }
        header, footer, nav, .heading, .row, .spread { display: flex; flex-wrap: wrap; align-items: center; gap: .5rem .75rem }
        header, footer, .heading, .spread { justify-content: space-between }
        header { background: var(--card); border-bottom: 1px solid var(--line) }
        footer { border-top: 1px solid var(--line); color: var(--muted); font-size: .875rem }
        main, .stack, .card { display: flex; flex-direction: column; gap: 1rem }
        main { flex: 1; gap: 1.5rem; padding-block: clamp(1.5rem, 4vw, 2.75rem) 4rem }
        main.narrow { padding-inline: max(1rem, 50% - 14rem) }
        h1 { font-size: clamp(1.6rem, 4vw, 2.25rem); line-height: 1.2; letter-spacing: -.025em }
        h2, legend { font-size: 1.125rem; font-weight: 600 }
        a { color: var(--accent); text-underline-offset: .2em }
        small, .heading p, .empty, th { color: var(--muted) }
        small { font-size: .875rem }
        ul, ol, fieldset, legend { padding: 0; border: 0; list-style: none }
        :focus-visible { outline: 2px solid var(--accent); outline-offset: 2px }
        .skip { position: absolute; top: -5rem; padding: 1rem; background: var(--card) }
        .skip:focus { top: .25rem }
        .brand { display: flex; align-items: center; gap: .6rem; color: inherit; font-size: 1.125rem; font-weight: 700; text-decoration: none }
        .brand svg { width: 2rem }
        #menu { column-gap: clamp(.75rem, 3vw, 1.75rem); font-size: clamp(.8125rem, 3vw, .9375rem) }
        #menu :is(a, button) { padding: .35rem 0; border: 0; background: none; color: inherit; font-weight: 500; text-decoration: none }
        #menu :is(a:hover, button:hover, [aria-current]) { color: var(--accent); text-decoration: underline }
        #menu b { display: inline-block; padding: 0 .45em; border-radius: 1em; background: var(--accent); color: var(--card) }
        .heading { align-items: end; gap: 1rem }
        .heading p:not(:empty) { margin-top: .4rem }
        input, select, textarea, button, .button { padding: .55rem .85rem; border: 1px solid var(--edge); border-radius: .55rem;
          max-width: 100%; background: var(--card); color: inherit; font: inherit; accent-color: var(--accent) }
        ::placeholder { color: var(--muted) }
        button, .button { display: inline-block; font-weight: 600; text-align: center; text-decoration: none; cursor: pointer }
        button:hover, .button:hover { border-color: var(--accent); box-shadow: 0 0 0 1px var(--accent) }
        .primary { border-color: var(--accent); background: var(--accent); color: var(--card) }
        .danger { border-color: var(--bad); color: var(--bad) }
        .quiet { padding: .35rem .7rem; border-color: var(--line); color: var(--accent); font-size: .875rem }
        .field, label:has(select) { display: grid; gap: .3rem; align-content: start }
        .field label { font-size: .9375rem; font-weight: 500 }
        [aria-invalid] { border-color: var(--bad) }
        [aria-invalid] + small { color: var(--bad) }
        form.row { align-items: end }
        [type=search] { flex: 1 }
        [name=quantity] { width: 5.5rem }
        .pair { display: grid; grid-template-columns: 1fr 2fr; gap: 1rem }
        .choice { display: flex; align-items: center; gap: .85rem; margin-top: .6rem; padding: .6rem 1rem; border: 1px solid var(--line);
          border-radius: .55rem; cursor: pointer }
        .choice:has(:checked) { border-color: var(--accent); box-shadow: 0 0 0 1px var(--accent) }
        .choice input { flex: none }
        .choice small, .lines small { display: block }
        .card, .products li { border: 1px solid var(--line); border-radius: 1rem; background: var(--card) }
        .card { padding: clamp(1rem, 3vw, 1.5rem) }
        .columns { display: grid; grid-template-columns: 3fr 2fr; gap: 1.5rem; align-items: start }
        .empty { align-items: center; padding: 3rem 1rem; text-align: center }
        .pager { justify-content: center }
        .prose { white-space: pre-line }
        .price { font-weight: 600; font-variant-numeric: tabular-nums; white-space: nowrap }
        .total { font-size: 1.25rem; font-weight: 600 }
        .plain { --tone: var(--muted) } .accent { --tone: var(--accent) } .good { --tone: var(--good) }
        .warning { --tone: var(--warning) } .bad { --tone: var(--bad) }
        .notice, .badge { background: color-mix(in srgb, var(--tone) 10%, var(--card)); color: var(--tone) }
        .notice { padding: .8rem 1rem; border-radius: .55rem }
        .badge { padding: .2rem .65rem; border-radius: 1rem; font-size: .8125rem; font-weight: 600; white-space: nowrap }
        .products { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(16rem, 45%), 1fr)); gap: clamp(.75rem, 2vw, 1.5rem) }
        .products li { display: flex; flex-direction: column; gap: .25rem; padding: .5rem }
        .products li:hover { border-color: var(--edge) }
        .products a, .lines a { color: inherit; font-weight: 600; text-decoration: none }
        .products a:hover, .lines a:hover { text-decoration: underline }
        .products h2 { margin-top: .75rem; font-size: 1rem }
        .products :is(h2, small) { display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 2; overflow: hidden; padding: 0 .5rem }
        .products .spread { margin-top: auto; padding: .5rem }
        .art { display: block; width: 100%; aspect-ratio: 3/2; border-radius: .65rem; background: hsl(var(--hue) var(--sky)) }
        .art > circle { fill: hsl(var(--hue) var(--sun)) }
        .art > path { fill: hsl(var(--hue) var(--hill)) }
        .art g { fill: hsl(var(--hue) var(--body)); stroke: hsl(var(--hue) var(--ink)); stroke-width: 1.3; stroke-linecap: round; stroke-linejoin: round }
        .hue0 { --hue: 215 } .hue1 { --hue: 22 } .hue2 { --hue: 150 } .hue3 { --hue: 255 } .hue4 { --hue: 42 } .hue5 { --hue: 188 } .hue6 { --hue: 350 }
        .lines li { display: grid; grid-template-columns: 3.5rem 1fr auto; align-items: center; gap: .5rem 1rem }
        .lines li + li, .lines + .total { padding-top: 1rem; border-top: 1px solid var(--line) }
        .lines .art { aspect-ratio: 1 }
        .lines form { grid-column: 2/-1 }
        .lines input { padding-block: .25rem }
        .steps li { position: relative; display: grid; padding: 0 0 1.25rem 2.5rem }
        .steps li::before { content: ""; position: absolute; left: 0; width: 1.4rem; height: 1.4rem; border: 2px solid; border-radius: 50%;
          color: var(--tone); font-size: .8rem; font-weight: 700; line-height: 1.4rem; text-align: center }
        .steps li:not(:last-child)::after { content: ""; position: absolute; inset: 1.9rem auto .25rem .76rem; border-left: 2px solid var(--line) }
        .steps .good::before { content: "✓" } .steps .bad::before { content: "✕" } .steps .warning::before { content: "↺" }
        .steps .accent::before { border-right-color: transparent; animation: spin 1s linear infinite }
        .steps span { color: var(--tone); font-size: .875rem }
        @media (prefers-reduced-motion: no-preference) { @keyframes spin { to { rotate: 1turn } } }
        table { width: 100%; border-collapse: collapse }
        th, td { padding: .7rem .5rem; text-align: start }
        th { font-size: .875rem; font-weight: 500; white-space: nowrap }
        time { white-space: nowrap }
        tbody tr { border-top: 1px solid var(--line) }
        .tabs { gap: 0; padding: .25rem; border: 1px solid var(--line); border-radius: .75rem; background: var(--card) }
        .tabs a { padding: .35rem 1rem; border-radius: .5rem; color: var(--muted); font-weight: 600; text-decoration: none }
        .tabs [aria-current] { background: color-mix(in srgb, var(--accent) 12%, var(--card)); color: var(--accent) }
        .filters { display: grid; grid-template-columns: 2fr 1fr 1fr 1fr; gap: 1rem }
        label:has(select) { font-size: .9375rem; font-weight: 500 }
        select, .filters input { height: 2.7rem; font-size: 1rem; font-weight: 400 }
        textarea { resize: vertical }
        .records { padding-block: .5rem; font-variant-numeric: tabular-nums }
        .records a { font-weight: 500 }
        .records small, .figure b { display: block }
        .records :is(th, td):nth-child(n+4) { white-space: nowrap }
        .figures { display: flex; flex-wrap: wrap; gap: .5rem 2.5rem; color: var(--muted) }
        .figure b { color: var(--text); font-size: 1.5rem; line-height: 1.2 }
        details { padding-top: 1rem; border-top: 1px solid var(--line) }
        details form { margin-top: 1rem }
        summary { color: var(--bad); font-weight: 600; cursor: pointer }
        @media (max-width: 48rem) {
          .filters { grid-template-columns: 1fr 1fr }
          .filters > :nth-child(-n+2), .records td:first-child, .records [data-column=Buyer] { grid-column: 1/-1 }
          .records tbody tr { display: grid; grid-template-columns: 1fr 1fr }
          .records td::before { flex-basis: auto }
          .records td:is(:first-child, :has(.badge, bdi))::before { content: none }
          .columns { grid-template-columns: 1fr }
          .heading form, .products form { width: 100% }
          .lines form { grid-column: 1/-1 }
          thead { display: none }
          tbody tr { display: block; padding: .6rem 0 }
          tbody tr:first-child { border: 0 }
          td { display: flex; align-items: baseline; gap: .5rem; padding: .2rem 0 }
          td::before { content: attr(data-column); flex: 0 0 5rem; color: var(--muted); font-size: .875rem }
        }
        """
}
