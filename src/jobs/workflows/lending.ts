/**
 * Offers a child the slots of the runs that wait for it: that of its parent, and those that the
 * parent has been offered. The queue decides whether the child needs one. See slot-store.ts.
 */
import { hash64 } from '../../core/base/index.ts'
import {
  LENDERS_MAX,
  type Lender,
  RUN_ANCESTORS_HEADER,
  RUN_LENT_HEADER,
  type StepRecord,
} from '../wire/browser.ts'
import type { RunStore } from './run-store.ts'

export interface SlotOffer {
  readonly lenders: readonly Lender[]
  /** What the step's record says once the offer has been made. It is undefined without lenders. */
  readonly lent: StepRecord['lent']
}

const WITHDRAWAL: SlotOffer = { lenders: [], lent: undefined }

/** Each step that waits for a run has one instance. */
export class Lending {
  readonly #store: RunStore
  /** A detached child is offered nothing until the function awaits it. */
  isAwaited: boolean
  /** Whether the run is known to be unable to go on without the child. */
  isFirm: boolean
  #latest: (SlotOffer & { readonly basis: string }) | undefined

  constructor(store: RunStore, isDetached: boolean) {
    this.#store = store
    this.isAwaited = !isDetached
    this.isFirm = !isDetached
  }

  /** Returns the offer that must replace the one in the step's record, if there is one. */
  dueOffer({ lent }: Pick<StepRecord, 'lent'>, isStillWanted: boolean): SlotOffer | undefined {
    this.isAwaited ||= lent !== undefined
    this.isFirm ||= lent?.is_firm === true
    const offer = isStillWanted && this.isAwaited ? this.#offer() : WITHDRAWAL
    return offer.lent?.hash === lent?.hash ? undefined : offer
  }

  /**
   * Returns the headers of the child. With the first offer among them, the child can pass it on at
   * once.
   */
  headers(): Record<string, string> {
    const { fairKey, message } = this.#store
    if (!fairKey && !(RUN_ANCESTORS_HEADER in message.headers)) return {}
    const { lenders } = this.isAwaited ? this.#offer() : WITHDRAWAL
    return { [RUN_ANCESTORS_HEADER]: 'true', [RUN_LENT_HEADER]: JSON.stringify(lenders) }
  }

  #offer(): SlotOffer {
    const { history } = this.#store
    const basis = `${history.lendersPlace} ${this.isFirm}`
    if (this.#latest?.basis === basis) return this.#latest
    const lenders = lendersOf(this.#store).map((one) => ({
      ...one,
      is_firm: one.is_firm && this.isFirm,
    }))
    // The queue forgets the loans of a run that ends, so a retry makes the offer again.
    const hash = hash64(JSON.stringify([lenders, history.retryKey])).join('-')
    const lent = lenders.length === 0 ? undefined : { hash, is_firm: this.isFirm }
    this.#latest = { basis, lenders, lent }
    return this.#latest
  }
}

/** Only the latest run in a slot can lend it, so the run replaces the lenders of its own key. */
function lendersOf({ fairKey, history, message }: RunStore): Lender[] {
  const lenders = new Map<string, Lender>()
  // A later generation cannot tell whether the first offer was withdrawn, and has the other
  // signals.
  const hasOnlyHeader = history.lendersPlace < 0 && !history.start?.generation
  const named = hasOnlyHeader ? firstLenders(message.headers) : history.lenders()
  for (const one of [...unnamedAncestors(message.headers), ...named]) {
    const name = JSON.stringify([one.queue_name, one.fair_key, one.job_id])
    const isReplaced = one.queue_name === message.queue && one.fair_key === fairKey
    if (!isReplaced && lenders.get(name)?.is_firm !== true) lenders.set(name, one)
  }
  const own = { queue_name: message.queue, job_id: message.messageId, is_firm: true }
  const all = [...lenders.values(), ...(fairKey ? [{ ...own, fair_key: fairKey }] : [])]
  return all.slice(-LENDERS_MAX)
}

/** Any sender can set this header. The queue checks the lenders when they are offered. */
function firstLenders(headers: Readonly<Record<string, string>>): Lender[] {
  try {
    return (JSON.parse(headers[RUN_LENT_HEADER] ?? '[]') as Lender[]).filter(
      (one) => one?.queue_name,
    )
  } catch {
    return []
  }
}

/**
 * Reads the stored form of a child that has no first offer. Its header has one line for each
 * ancestor, with only the queue and the key. Any sender can set that header.
 */
function unnamedAncestors(headers: Readonly<Record<string, string>>): Lender[] {
  if (headers[RUN_LENT_HEADER] !== undefined) return []
  return (headers[RUN_ANCESTORS_HEADER]?.split('\n') ?? []).flatMap((line) => {
    try {
      const [queue_name, fair_key] = JSON.parse(line) as unknown[]
      const isValid = typeof queue_name === 'string' && typeof fair_key === 'string'
      return isValid ? [{ queue_name, job_id: null, fair_key, is_firm: true }] : []
    } catch {
      return []
    }
  })
}
