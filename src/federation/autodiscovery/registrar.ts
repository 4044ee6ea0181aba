/**
 * Keeps this node registered as its cluster's entry point, in each source that is configured for
 * registration.
 */
import {
  type Cancel,
  describeThrown,
  type Env,
  printable,
  withoutSpans,
} from '../../core/base/index.ts'
import type { Registration } from './source.ts'

export interface Registrar {
  /** Registers the node, or deregisters it while it is not accepting work. */
  set(isWanted: boolean): void
  /** Deregisters the node permanently. Resolves when that has finished or timed out. */
  stop(): Promise<void>
  readonly entries: readonly RegistrationStatus[]
}

export interface RegistrationStatus {
  /** The name of the source. */
  readonly name: string
  /** The node that holds the cluster's entry, or undefined if that is unknown. */
  readonly holder: string | undefined
  readonly trouble: { readonly since: number; readonly reason: string } | undefined
}

/** An entry is renewed three times per TTL, so two renewals may fail. */
const RENEWALS_PER_TTL = 3
const WITHDRAWAL_MS_MAX = 2_000
const REASON_MAX = 500

export function createRegistrar(
  { clock, log: root, timers }: Pick<Env, 'clock' | 'log' | 'timers'>,
  registrations: readonly { readonly name: string; readonly registration: Registration }[],
): Registrar {
  const log = root.scope('fabric.auto_discovery')
  const entries = registrations.map((one) => ({
    ...one,
    holder: undefined as string | undefined,
    trouble: undefined as RegistrationStatus['trouble'],
    cancel: (() => {}) as Cancel,
    /** Requests run one at a time, so that a withdrawal cannot overtake the renewal before it. */
    last: Promise.resolve(),
  }))
  type Entry = (typeof entries)[number]
  const stopping = new AbortController()
  let isOn = false

  async function renew(entry: Entry): Promise<void> {
    if (!isOn) return
    try {
      const holder = await entry.registration.renew(stopping.signal)
      if (holder !== entry.holder)
        log.info(`${entry.name}: the entry of this cluster is that of ${holder}`)
      entry.holder = holder
      entry.trouble = undefined
    } catch (error) {
      if (stopping.signal.aborted) return
      const reason = printable(describeThrown(error).message, REASON_MAX)
      if (entry.trouble === undefined)
        log.warn(`${entry.name} does not register this node: ${reason}`)
      entry.trouble = { since: entry.trouble?.since ?? clock.wall(), reason }
    }
    if (isOn)
      entry.cancel = timers.after((1000 * entry.registration.ttlSeconds) / RENEWALS_PER_TTL, () =>
        begin(entry, renew),
      )
  }

  async function withdraw(entry: Entry): Promise<void> {
    if (isOn) return
    entry.holder = undefined
    await entry.registration
      .withdraw(AbortSignal.timeout(WITHDRAWAL_MS_MAX))
      .catch((error: unknown) => {
        log.info(
          `${entry.name}: the entry of this node could not be removed, and will expire: ${describeThrown(error).message}`,
        )
      })
  }

  function begin(entry: Entry, work: (entry: Entry) => Promise<void>): void {
    entry.cancel()
    entry.last = entry.last.then(() => withoutSpans(() => work(entry)))
  }

  return {
    entries,
    set(isWanted) {
      if (isWanted === isOn || stopping.signal.aborted) return
      isOn = isWanted
      for (const entry of entries) begin(entry, isWanted ? renew : withdraw)
    },
    async stop() {
      const wasOn = isOn
      isOn = false
      stopping.abort()
      if (wasOn) for (const entry of entries) begin(entry, withdraw)
      await Promise.all(entries.map(({ last }) => last))
    },
  }
}
