/** Draws a chain of waits, from the work that suffers down to whatever holds it up. */
import type { WaitChain, WaitLink } from '../../../src/core/wire/monitoring/management-waits.ts'
import { now } from '../data/fabric.ts'
import { clock, visible } from '../words.ts'

export function Waits({ chain }: { readonly chain: WaitChain }) {
  const { at, is_cause: isCause, is_partial: isPartial, links } = chain
  return (
    <div class="waits">
      <p class="faint">{`Chain of waits at ${clock(at, now.peek(), true)}`}</p>
      <ol>
        {links.map((one, place) => (
          <Link key={place} {...one} isCause={isCause && place === links.length - 1} />
        ))}
      </ol>
      {isPartial && (
        <p class="warn">A node or the database did not answer, so the chain may go further.</p>
      )}
    </div>
  )
}

function Link({ isCause, summary, who }: WaitLink & { readonly isCause: boolean }) {
  // At the start of the sentence, the name has a capital letter.
  const start = summary.startsWith(who.slice(1), 1) ? 0 : summary.indexOf(who)
  const [from, to] = start < 0 ? [0, 0] : [start, start + who.length]
  return (
    <li class={isCause ? 'cause' : undefined}>
      {isCause && <b class="crit">Cause: </b>}
      {visible(summary.slice(0, from))}
      <b>{visible(summary.slice(from, to))}</b>
      {visible(summary.slice(to))}
    </li>
  )
}

/** Removes the sentence that the drawn chain would repeat, unless the summary has no other. */
export function withoutChain(summary: string, chain: WaitChain | undefined): string {
  return (chain && summary.replace(chain.summary, '').trim()) || summary
}
