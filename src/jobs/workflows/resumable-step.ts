/**
 * A step whose attempts save checkpoints. Its one checkpoint is stored beside the records, and only
 * a new attempt reads it, so checkpoints add nothing to the history or to a replay. Compare the
 * heartbeat details of Temporal.
 */

import { describeThrown } from '../../core/base/index.ts'
import { DeliveryEndedError } from '../../core/client/errors.ts'
import {
  encodeJson,
  encodeValidated,
  parseJson,
  SchemaError,
  workflowQueue,
} from '../../core/wire/browser.ts'
import { DeliveryRequests, isPassingOrLost } from '../client/delivery-requests.ts'
import { CHECKPOINT_CHARACTERS_MAX, type CheckpointAnswer } from '../wire/browser.ts'
import { CodeStep } from './code-step.ts'
import type { GateOptions } from './limit-gate.ts'
import type { StepHost, StepInit } from './open-step.ts'
import type { Step, StepLimits, StepOptions } from './workflow-api.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

type Work = (step: Step) => unknown

export class ResumableStep extends CodeStep {
  readonly #checkpoint: Checkpoint

  constructor(
    init: StepInit,
    work: Work,
    options: StepOptions<StepLimits> & GateOptions,
    initial: unknown,
  ) {
    const checkpoint = new Checkpoint(init.host, init.name.toWellFormed(), initial)
    super(init, (step) => checkpoint.attempt(step, work), options)
    this.work = work
    this.marks = { has_checkpoint: true }
    this.#checkpoint = checkpoint
  }

  protected override get hasProgressed(): boolean {
    return this.#checkpoint.hasChanged || super.hasProgressed
  }
}

class Checkpoint {
  /** Whether the latest attempt has stored another value than it found. */
  hasChanged = false
  #found: string | undefined
  readonly #host: StepHost
  readonly #step: string
  /** It is encoded at once, because the function may change the value afterwards. */
  readonly #initial: string
  /** The requests of the attempt that may save, or undefined between attempts. */
  #current: DeliveryRequests | undefined
  #version = 0
  /** The latest request. Each is sent when the previous one has ended. Never rejects. */
  #turn: Promise<unknown> = Promise.resolve()
  /** The write that waits for its turn. A later save replaces its text. */
  #next: { text: string; readonly stored: Promise<void> } | undefined

  /** @throws {WorkflowDefinitionError} If the initial value cannot be stored. */
  constructor(host: StepHost, step: string, initial: unknown) {
    this.#host = host
    this.#step = step
    this.#initial = this.#encoded(initial)
  }

  async attempt({ attempt, idempotencyKey, signal }: Step, work: Work): Promise<unknown> {
    const { deps, store } = this.#host
    const requests = new DeliveryRequests(deps.env, store.message)
    this.#current = requests
    this.hasChanged = false
    try {
      const { text: stored, version } = await this.#inTurn(() => this.#ask(requests, {}))
      this.#version = Math.max(version, this.#version)
      this.#found = stored ?? this.#initial
      const subject = stored === undefined ? 'the option checkpoint' : 'the stored checkpoint'
      const checkpoint = await this.#decoded(stored ?? this.#initial, subject)
      signal.throwIfAborted()
      const step = {
        ...{ attempt, idempotencyKey, signal, checkpoint },
        saveCheckpoint: (value: unknown) => this.#save(requests, value),
      }
      const output = { get: () => this.#refuseOutput() }
      return await work(Object.defineProperty(step, 'output', output) as unknown as Step)
    } finally {
      if (this.#current === requests) this.#current = undefined
      // The run may be suspended next, and a save that the work has not awaited would be lost.
      await this.#turn
    }
  }

  get #address(): object {
    return { step: this.#step, generation: this.#host.store.history.start?.generation ?? 0 }
  }

  #save(requests: DeliveryRequests, value: unknown): Promise<void> {
    const text = this.#encoded(value)
    const stored = this.#current === requests ? this.#write(requests, text) : this.#tooLate()
    stored.catch(() => {})
    return stored
  }

  #write(requests: DeliveryRequests, text: string): Promise<void> {
    this.#next ??= {
      text,
      stored: this.#inTurn(async () => {
        const latest = this.#next?.text ?? text
        this.#next = undefined
        await this.#decoded(latest, 'a checkpoint')
        await this.#ask(requests, { version: ++this.#version, text: latest })
        this.hasChanged = latest !== this.#found
      }),
    }
    this.#next.text = text
    return this.#next.stored
  }

  async #tooLate(): Promise<void> {
    throw new DeliveryEndedError(`this attempt of step '${this.#step}' is over, and saves nothing`)
  }

  #inTurn<T>(request: () => Promise<T>): Promise<T> {
    const answer = this.#turn.then(request)
    this.#turn = answer.catch(() => {})
    return answer
  }

  /** A failure halts the execution, so that it does not count as an attempt of the step. */
  async #ask(requests: DeliveryRequests, change: object): Promise<CheckpointAnswer> {
    const kwargs = { ...this.#address, ...change }
    try {
      return await requests.confirming(async () => {
        const answer = await requests.ask<CheckpointAnswer>('queue_job_checkpoint', kwargs)
        return answer.is_held && answer
      })
    } catch (error) {
      const { store } = this.#host
      if (isPassingOrLost(error) && requests.message === store.message) store.fail(error)
      throw error
    }
  }

  #refuseOutput(): never {
    throw new WorkflowDefinitionError(
      `step '${this.#step}' has a checkpoint, so it cannot write output, which a failed attempt would take back: write it in another step`,
    )
  }

  /** Rejects with a `WorkflowDefinitionError` if the contract refuses the value. */
  async #decoded(text: string, subject: string): Promise<unknown> {
    const { client, workflow } = this.#host.deps
    const json = text === '' ? undefined : parseJson(text)
    try {
      return client.checks ? await client.checks.readCheckpoint(workflow, this.#step, json) : json
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      const problem = `${subject} of step '${this.#step}' does not fit the contract (${cause.message}): correct the value or the schema`
      throw new WorkflowDefinitionError(problem, { cause })
    }
  }

  #encoded(value: unknown): string {
    if (value === undefined) return ''
    const { client, workflow } = this.#host.deps
    const subject = `a checkpoint of step '${this.#step}'`
    let text: string
    try {
      const json = client.checks?.encodeFor(workflowQueue(workflow), value) ?? value
      text = encodeValidated(encodeJson, json)
    } catch (cause) {
      const problem = `${subject} cannot be stored (${describeThrown(cause).message}): save plain data`
      throw new WorkflowDefinitionError(problem, { cause })
    }
    if (text.length <= CHECKPOINT_CHARACTERS_MAX) return text
    throw new WorkflowDefinitionError(
      `${subject} has ${text.length} characters as JSON, and the limit is ${CHECKPOINT_CHARACTERS_MAX}: save a position instead of the data`,
    )
  }
}
