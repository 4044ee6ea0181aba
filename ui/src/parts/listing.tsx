/** Layout components for pages: a table with a title, and a list of labelled facts. */
import type { ComponentChildren } from 'preact'

/** A column heading. `style` holds its CSS classes, and `about` is its tooltip. */
type Head = readonly [title: ComponentChildren, style?: string, about?: string | undefined]

export function Heads({ children }: { readonly children: readonly Head[] }) {
  return (
    <thead>
      <tr>
        {children.map(([title, style, about], at) => (
          <th key={at} class={style} title={about}>
            {title}
          </th>
        ))}
      </tr>
    </thead>
  )
}

interface ListingProps {
  readonly title: string
  readonly heads: readonly Head[]
  /** The text to show instead of the table if there are no rows. */
  readonly none: string
  readonly children: readonly ComponentChildren[]
}

export function Listing({ children: rows, heads, none, title }: ListingProps) {
  return (
    <section>
      <h2>{title}</h2>
      {rows.length === 0 ? (
        <p class="quiet">{none}</p>
      ) : (
        <table>
          <Heads>{heads}</Heads>
          <tbody>{rows}</tbody>
        </table>
      )}
    </section>
  )
}

interface FactsProps {
  /** The facts as name and value pairs. Entries that are false are skipped. */
  readonly children: readonly (readonly [name: string, value: ComponentChildren] | false)[]
}

export function Facts({ children: facts }: FactsProps) {
  return (
    <dl class="facts">
      {facts.map(
        (fact) =>
          fact && (
            <div key={fact[0]}>
              <dt>{fact[0]}</dt>
              <dd>{fact[1]}</dd>
            </div>
          ),
      )}
    </dl>
  )
}
