/**
 * The alerts of processes that run only now and then, with what each channel has been told. It is a
 * stored value, and these functions change it. Unlike the notifier it has no timers, so whatever is
 * due later is found by a later round.
 */
import type { Alert } from '../../../core/wire/index.ts'
import { FLICKER_SECONDS } from '../problems/problem-book.ts'

export interface LedgerEntry {
  /** The id of the problem's finding. It is the same in every round, and a problem's id is not. */
  readonly finding: string
  /** The findings that the problem has explained. They may outlast it without being news. */
  readonly explained: readonly string[]
  readonly alert: Alert
  /** When a round has last found the problem. All times are Unix seconds. */
  readonly seen_at: number
  readonly is_over: boolean
  /** The keys are destinations: an application and the id of one of its channels. */
  readonly channels: Readonly<Record<string, ChannelState>>
}

interface ChannelState {
  /** Whether the channel has accepted the alert. */
  readonly is_told: boolean
  /** Until then, one process is sending the alert or its end, and no other does. */
  readonly claimed_until?: number | undefined
}

export type AlertLedger = readonly LedgerEntry[]

export interface FoundAlert {
  readonly alert: Alert
  /** The problem's own finding comes first, and then those that it explains. */
  readonly findings: readonly string[]
}

export interface Sending {
  readonly action: 'trigger' | 'resolve'
  readonly alert: Alert
  readonly destination: string
}

/** The channels of one process. Another application on the same database may have others. */
export interface Audience {
  /** Returns the destinations that should know of an alert by now. */
  destinationsOf(alert: Alert): readonly string[]
  has(destination: string): boolean
}

/** A warning is sent only if a later round finds it too, because it may be about to be critical. */
const WARNING_HOLD_SECONDS = 10
/** The end of an alert is given up if no process has delivered it for this long. */
const OVER_KEPT_SECONDS = 3 * 86_400
const ENTRIES_MAX = 200
const EXPLAINED_MAX = 50

/** Returns the ledger after a round has found these alerts. */
export function withFound(
  ledger: AlertLedger,
  found: readonly FoundAlert[],
  now: number,
): AlertLedger {
  const entries = ledger.map((entry) => (entry.is_over ? entry : afterRound(entry, found, now)))
  const added = found
    .filter((one) => !entries.some((entry) => !entry.is_over && standsFor(entry, one)))
    .map(({ alert, findings: [finding = '', ...explained] }) => {
      return { finding, explained, alert, seen_at: now, is_over: false, channels: {} }
    })
  return [...entries.filter((entry) => isNeeded(entry, now)), ...added].slice(0, ENTRIES_MAX)
}

function afterRound(entry: LedgerEntry, found: readonly FoundAlert[], now: number): LedgerEntry {
  const own = found.find(({ findings }) => findings[0] === entry.finding)
  if (own === undefined) {
    const lasts = found.some((one) => one.findings.includes(entry.finding) || standsFor(entry, one))
    if (lasts) return { ...entry, seen_at: now }
    return { ...entry, is_over: now - entry.seen_at > FLICKER_SECONDS }
  }
  if (!standsFor(entry, own)) return { ...entry, is_over: true }
  const explained = [...new Set([...own.findings.slice(1), ...entry.explained])]
  const alert = { ...entry.alert, message: own.alert.message }
  return { ...entry, alert, explained: explained.slice(0, EXPLAINED_MAX), seen_at: now }
}

/** Whether the entry makes a further alert needless. */
function standsFor(entry: LedgerEntry, { alert, findings: [own = ''] }: FoundAlert): boolean {
  if (alert.severity === 'critical' && entry.alert.severity !== 'critical') return false
  const isTold = Object.values(entry.channels).some(({ is_told }) => is_told)
  return own === entry.finding || (isTold && entry.explained.includes(own))
}

/**
 * Returns what is to be sent now, and no other process is sending.
 * @param present The findings of the problems that are neither over, explained nor muted.
 */
export function dueSendings(
  ledger: AlertLedger,
  audience: Audience,
  present: ReadonlySet<string>,
  now: number,
): Sending[] {
  return ledger.flatMap(({ alert, channels, finding, is_over }): Sending[] => {
    const isFree = (id: string) => (channels[id]?.claimed_until ?? 0) <= now
    if (is_over)
      return Object.keys(channels)
        .filter((id) => channels[id]?.is_told && isFree(id) && audience.has(id))
        .map((destination) => ({ action: 'resolve', alert, destination }))
    const isHeld = alert.severity !== 'critical' && now - alert.timestamp < WARNING_HOLD_SECONDS
    if (isHeld || !present.has(finding)) return []
    return audience
      .destinationsOf(alert)
      .filter((id) => !channels[id]?.is_told && isFree(id))
      .map((destination) => ({ action: 'trigger', alert, destination }))
  })
}

export function withClaims(
  ledger: AlertLedger,
  sendings: readonly Sending[],
  until: number,
): AlertLedger {
  return sendings.reduce(
    (before, sending) =>
      withState(before, sending, { is_told: sending.action === 'resolve', claimed_until: until }),
    ledger,
  )
}

/** Ends the claim. What has not been delivered is due again in the next round. */
export function withOutcome(
  ledger: AlertLedger,
  sending: Sending,
  isDelivered: boolean,
): AlertLedger {
  return withState(ledger, sending, { is_told: isDelivered === (sending.action === 'trigger') })
}

function withState(ledger: AlertLedger, sending: Sending, state: ChannelState): AlertLedger {
  const { alert_id: id, timestamp } = sending.alert
  return ledger.map((entry) =>
    entry.alert.alert_id === id && entry.alert.timestamp === timestamp
      ? { ...entry, channels: { ...entry.channels, [sending.destination]: state } }
      : entry,
  )
}

function isNeeded({ channels, is_over, seen_at }: LedgerEntry, now: number): boolean {
  if (!is_over) return true
  const isOpen = ({ claimed_until = 0, is_told }: ChannelState) => is_told || claimed_until > now
  return now - seen_at < OVER_KEPT_SECONDS && Object.values(channels).some(isOpen)
}
