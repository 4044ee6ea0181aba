/**
 * Finds what to do about the signals that a run has accepted, if its function has returned without
 * them. The sender has been told that the run takes them, so the run should not simply complete.
 */
import { JOB_RELAY_PREFIX, RUN_INSTANCE_HEADER, type StepRecord } from '../../wire/browser.ts'
import type { History, PlacedRecord, PlacedSignal } from './history.ts'
import { NEVER } from './open-step.ts'
import type { RunStore } from './run-store.ts'

/** The members of `WaitStep` that are needed here. */
interface Wait {
  readonly after: number
  readonly signalNames: readonly string[]
  readonly latest: PlacedRecord | undefined
}

/** Each execution has one instance, which learns of all of its waits. */
export class LastWaits {
  readonly #store: RunStore
  readonly #history: History
  /** The waits that have ended without a signal, or were left open. */
  readonly #empty: Wait[] = []
  /** For each name, the place of the latest wait that asked for it and got a signal. */
  readonly #received = new Map<string, number>()

  constructor(store: RunStore) {
    this.#store = store
    this.#history = store.history
  }

  /** Other runs complete without closing, which saves them a request. */
  get takesSignals(): boolean {
    const hasWaited = this.#empty.length > 0 || this.#received.size > 0
    return hasWaited || this.#isFromStartOrSignal
  }

  /** Whether one more signal could keep the run from completing. */
  get isDraining(): boolean {
    const isOpenTo = (timeout: PlacedRecord) => this.#wantedNames(timeout).length > 0
    return this.#isFromStartOrSignal || this.#lastTimeouts(this.#tail()).some(isOpenTo)
  }

  get #isFromStartOrSignal(): boolean {
    return this.#store.message.headers[RUN_INSTANCE_HEADER] !== undefined
  }

  closed(wait: Wait): void {
    const { latest, signalNames } = wait
    if (latest?.record.signal === undefined) this.#empty.push(wait)
    else for (const name of signalNames) this.#received.set(name, latest.place)
  }

  /**
   * If the function has returned because no further signal came, and has had no effect since, that
   * wait may just as well have taken longer. This extends it up to a signal that came afterwards.
   * @returns Whether it has, so that the function must be replayed.
   */
  reopen(): boolean {
    if (this.#history.unusedSignals().every(({ name }) => name.startsWith(JOB_RELAY_PREFIX)))
      return false
    const tail = this.#tail()
    for (const timeout of this.#lastTimeouts(tail)) {
      const signal = this.#wantedNames(timeout)
        .flatMap((name) => this.#history.unusedSignal(name) ?? [])
        .find(({ place }) => !tail.some(({ record }) => record.reopened_for === place))
      if (signal === undefined) continue
      for (const waiting of this.#waitingRecordsFrom(timeout.place)) {
        const wake_at = waiting.wake_at && Math.max(waiting.wake_at, signal.at)
        this.#store.append({ ...waiting, wake_at, reopened_for: signal.place })
      }
      return true
    }
    return false
  }

  /**
   * Returns a signal of `startOrSignal` that would have begun a new run if it had come a little
   * later. One that a generation has begun with and has no use for does not begin another.
   */
  startingSignal(): PlacedSignal | undefined {
    const { generation } = this.#history.start ?? {}
    const cameLater = ({ at, place }: PlacedSignal) =>
      generation === undefined
        ? place > 0 || !this.#isFromStartOrSignal
        : at > (this.#history.note('start') as PlacedRecord).record.at
    return this.#history
      .unusedSignals()
      .find((one) => one.start !== undefined && (this.#received.has(one.name) || cameLater(one)))
  }

  /** Returns the records since the run last did anything but wait in vain, latest first. */
  #tail(): PlacedRecord[] {
    const { records } = this.#history
    const isActive = ({ record: { kind, note, signal } }: PlacedRecord) =>
      note === undefined && (signal !== undefined || (kind !== 'wait' && kind !== 'sleep'))
    return records
      .slice(records.findLastIndex(isActive) + 1)
      .filter(({ record }) => record.note === undefined)
      .reverse()
  }

  /** Returns the last timeout, or the last round of waits without any time, earliest first. */
  #lastTimeouts(tail: readonly PlacedRecord[]): PlacedRecord[] {
    const timeouts = tail.filter(
      (placed) =>
        placed === this.#history.latest(placed.record.name) &&
        (placed.record.state === 'timed_out' || placed.record.state === 'completed'),
    )
    const end = timeouts.findIndex(({ record }) => !this.#isPoll(record))
    return timeouts.slice(0, end === -1 ? undefined : Math.max(1, end)).reverse()
  }

  /** Returns the names of the signals for which this timeout would be extended. */
  #wantedNames(timeout: PlacedRecord): string[] {
    const isPoll = this.#isPoll(timeout.record)
    const wasOpen = ({ after, latest }: Wait) =>
      after <= timeout.place &&
      (latest === undefined || latest.place >= timeout.place || latest.record.state === 'waiting')
    // A time that counts from the previous signal tells when the run is idle. Any other time is a
    // deadline, on which the application may rely.
    const isWanted = (name: string) =>
      isPoll || (this.#received.get(name) ?? NEVER) < timeout.record.after
    return this.#empty.filter(wasOpen).flatMap(({ signalNames }) => signalNames.filter(isWanted))
  }

  #isPoll({ name, started_at }: StepRecord): boolean {
    return this.#history.records.some(
      ({ record }) => record.name === name && record.wake_at === started_at,
    )
  }

  /** Returns how each step was waiting that has ended at this place or later. */
  #waitingRecordsFrom(place: number): StepRecord[] {
    return this.#history.records
      .slice(place)
      .filter((placed) => placed === this.#history.latest(placed.record.name))
      .flatMap(({ record }) =>
        record.state === 'waiting' ? record : (this.#waitingRecordOf(record) ?? []),
      )
  }

  #waitingRecordOf({ name }: StepRecord): StepRecord | undefined {
    const isWaiting = ({ record }: PlacedRecord) =>
      record.name === name && record.state === 'waiting'
    return this.#history.records.findLast(isWaiting)?.record
  }
}
