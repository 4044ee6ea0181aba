/**
 * Finds what to do about the signals that a run has accepted, if its function has returned without
 * them. The sender has been told that the run takes them, so the run should not simply complete.
 */
import { JOB_RELAY_PREFIX, RUN_INSTANCE_HEADER, type StepRecord } from '../wire/browser.ts'
import type { History, PlacedRecord, PlacedSignal } from './history.ts'
import { NEVER } from './open-step.ts'
import type { RunStore } from './run-store.ts'

/**
 * An application may rely on a timeout as a deadline, so it is never extended by more than this.
 */
const LATE_SECONDS_MAX = 1

/** The members of `WaitStep` that are needed here. */
interface Wait {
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
        .filter(
          ({ at }) =>
            this.#isPoll(timeout.record) ||
            at <= this.#deadlineOf(timeout.record) + LATE_SECONDS_MAX,
        )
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
   * later. The function must have waited for its name, or a misspelt one would repeat all steps. A
   * signal that was there from the beginning counts only if the function has taken another of that
   * name, because a function that passes it by would otherwise begin again for ever.
   */
  startingSignal(): PlacedSignal | undefined {
    const { generation } = this.#history.start ?? {}
    const cameLater = ({ at, place }: PlacedSignal) =>
      generation === undefined
        ? place > 0 || !this.#isFromStartOrSignal
        : at > (this.#history.note('start') as PlacedRecord).record.at
    const asked = new Set(this.#empty.flatMap(({ signalNames }) => signalNames))
    return this.#history
      .unusedSignals()
      .find(
        (one) =>
          one.start !== undefined &&
          (this.#received.has(one.name) || (asked.has(one.name) && cameLater(one))),
      )
  }

  /** Returns the records since the run last did anything but wait in vain, latest first. */
  #tail(): PlacedRecord[] {
    const { records } = this.#history
    const isActive = ({ record: { kind, note, signal, state } }: PlacedRecord) =>
      note === undefined &&
      (signal !== undefined || (kind !== 'wait' && (kind !== 'sleep' || state === 'completed')))
    return records
      .slice(records.findLastIndex(isActive) + 1)
      .filter(({ record }) => record.note === undefined)
      .reverse()
  }

  /** Returns the last timeout, or the last round of waits without any time, earliest first. */
  #lastTimeouts(tail: readonly PlacedRecord[]): PlacedRecord[] {
    const timeouts = tail.filter(
      (placed) =>
        placed === this.#history.latest(placed.record.name) && placed.record.state === 'timed_out',
    )
    const end = timeouts.findIndex(({ record }) => !this.#isPoll(record))
    return timeouts.slice(0, end === -1 ? undefined : Math.max(1, end)).reverse()
  }

  /** Returns the names of the signals for which this timeout would be extended. */
  #wantedNames(timeout: PlacedRecord): string[] {
    const { signalNames = [] } = this.#empty.findLast(({ latest }) => latest === timeout) ?? {}
    // A time that counts from the previous signal tells when the run is idle.
    const isIdle = (name: string) => (this.#received.get(name) ?? NEVER) < timeout.record.after
    return signalNames.filter((name) => this.#isPoll(timeout.record) || isIdle(name))
  }

  #deadlineOf({ name }: StepRecord): number {
    return this.#history.records.find(({ record }) => record.name === name)?.record.wake_at ?? 0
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
