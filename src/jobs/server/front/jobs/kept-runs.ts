/**
 * In a queue with `keep_failed_runs`, a run that loses its id before its work is done is *kept*: it
 * becomes a failed run with another id. kept-ids.ts derives that id.
 */
import { JOB_PARTS, type JobPart, numberedPart } from '../../../storage/index.ts'
import { JOB_RELAY_PREFIX, RUN_FIRST_ID_HEADER, type SignalRecord } from '../../../wire/index.ts'
import type { QueueCipher } from '../encryption/queue-cipher.ts'
import { Rebinding } from '../encryption/rebinding.ts'
import type { Keeping } from './signal-store.ts'
import type { StoredJobMessage } from './stored-job.ts'

/** These parts belong to the id, or to a stay in the queue. The engines store the message. */
const LEFT_BEHIND = [
  JOB_PARTS.answer,
  JOB_PARTS.deadline,
  JOB_PARTS.delivery,
  JOB_PARTS.followsKept,
  JOB_PARTS.hold,
  JOB_PARTS.loans,
  JOB_PARTS.merged,
  JOB_PARTS.message,
  JOB_PARTS.ticket,
]

/** Translates what is stored of a run for its new id. Its methods throw as `Rebinding`'s do. */
export class KeptRun {
  readonly id: string
  readonly #formerId: string
  readonly #passedOn: ReadonlySet<string>
  readonly #rebinding: Rebinding

  constructor(cipher: QueueCipher, formerId: string, { id, passedOn = [] }: Keeping) {
    this.id = id
    this.#formerId = formerId
    this.#passedOn = new Set(passedOn.map((place) => numberedPart(JOB_PARTS.signal, place)))
    this.#rebinding = new Rebinding(cipher, formerId, id)
  }

  parts(all: readonly JobPart[]): JobPart[] {
    return all
      .filter(isTakenAlong)
      .map((part) =>
        this.#passedOn.has(part.name) ? this.#blank(part) : this.#rebinding.part(part),
      )
  }

  /** Returns the text from which a retry makes the run's message. */
  message({ options, payload, ...others }: StoredJobMessage): string {
    const headers = { [RUN_FIRST_ID_HEADER]: this.#formerId, ...options.headers }
    return JSON.stringify({
      ...others,
      payload: this.#rebinding.payload({ options, payload }),
      options: { ...options, headers },
    })
  }

  errors(text: string): string {
    return this.#rebinding.text(text, 'error')
  }

  /** Steps refer to signals by their places, so a signal leaves one behind that none waits for. */
  #blank({ name, value }: JobPart): JobPart {
    const { at } = JSON.parse(value) as SignalRecord
    const record = JSON.stringify({ name: JOB_RELAY_PREFIX, at, value: null })
    return { name, value: this.#rebinding.signalInPlaceOf(value, record) }
  }
}

/** An erasure recognises a child by its announced hold. */
function isTakenAlong({ name }: JobPart): boolean {
  return name === JOB_PARTS.announcedHold || !LEFT_BEHIND.some((one) => name.startsWith(one))
}
