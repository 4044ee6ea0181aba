/**
 * Keeps the best chain of waits that any node has found for a finding. A look is a snapshot, and it
 * may miss what an earlier one has shown.
 */
import { type Finding, findingKey } from '../../../core/telemetry/index.ts'
import type { WaitChain } from '../../../core/wire/index.ts'
import { withChain } from './with-chain.ts'

/** A finding outlasts its fault for a while, and should not lose its chain meanwhile. */
const STALE_SECONDS = 180
/** A look that lacks some answers disproves nothing, but in a large cluster every look does. */
const UNCHECKED_SECONDS = 3_600
const CHAINS_MAX = 500

export class KnownChains {
  #chains = new Map<string, WaitChain>()

  /**
   * Takes the findings of all nodes, and gives each the cause that was found for it earlier or on
   * another node.
   * @param now Unix seconds.
   */
  attach(findings: readonly Finding[], now: number): readonly Finding[] {
    const chains = new Map([...this.#chains].filter(([, { at }]) => now - at <= STALE_SECONDS))
    for (const finding of findings) {
      const { waits } = finding
      if (!waits?.is_cause) continue
      const key = keyOf(finding)
      const known = chains.get(key)
      const [first, second] = known && known.at > waits.at ? [waits, known] : [known, waits]
      chains.set(key, isWeaker(second, first) ? (first ?? waits) : second)
    }
    this.#chains = new Map([...chains].slice(-CHAINS_MAX))
    if (chains.size === 0) return findings
    return findings.map((one) => {
      const known = chains.get(keyOf(one))
      // A chain from before the onset belongs to an earlier fault.
      const isOfFault = known !== undefined && known.at >= (one.since ?? 0)
      const isLess = isWeaker(one.waits, known) && !namesOwnCause(one)
      return isOfFault && isLess ? withChain(one, known) : one
    })
  }
}

/** The chain of one run says nothing about another. */
function keyOf(finding: Finding): string {
  return `${findingKey(finding)}\n${finding.stuck?.id ?? ''}`
}

/** Whether a look has found a cause, but its chain adds nothing to the summary and is left out. */
function namesOwnCause({ causes = [], waits }: Finding): boolean {
  return waits === undefined && causes.some(({ fault }) => fault === 'held-up')
}

/** Returns the chain to keep after a look, which has found `latest`. */
export function chainAfter(
  known: WaitChain | undefined,
  latest: WaitChain | undefined,
  look: { readonly at: number; readonly isPartial: boolean },
): WaitChain | undefined {
  if (known === undefined || !isWeaker(latest, known)) return latest
  return look.at - known.at > (look.isPartial ? UNCHECKED_SECONDS : STALE_SECONDS) ? latest : known
}

function isWeaker(chain: WaitChain | undefined, other: WaitChain | undefined): boolean {
  if (chain === undefined || other === undefined || strengthOf(chain) !== strengthOf(other))
    return strengthOf(chain) < strengthOf(other)
  // If a server does not say who holds a lock, the chain ends at the wait for that server.
  const isCutShort = chain.end === 'edge' && chain.links.length < other.links.length
  return isCutShort && (chain.is_partial || isBeginningOf(other, chain))
}

function isBeginningOf(whole: WaitChain, { links }: WaitChain): boolean {
  return links.every(({ waits_for }, index) => waits_for === whole.links[index]?.waits_for)
}

/** A look may fall between two short holds, and must not replace a chain that has caught one. */
function strengthOf(chain: WaitChain | undefined): number {
  if (chain === undefined) return 0
  if (chain.is_cause) return 3
  return chain.is_contended && chain.end === 'edge' ? 2 : 1
}
