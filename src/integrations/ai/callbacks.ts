/**
 * Makes the callbacks of the application and of its telemetry see one call of `streamText`,
 * although a retry or a replay makes another.
 */
import type { Telemetry } from 'ai'
import type { AnswerOptions } from './chat-api.ts'

const CALLBACK = /^(?:experimental_)?on[A-Z]/
const ENDINGS = ['onEnd', 'onError', 'onAbort']
const FAILURES = ['onStepError', 'onError', 'onAbort']
/** Telemetry begins its spans with these, and ignores the events of a span that it lacks. */
const BEGINNINGS = ['onStart', 'onStepStart', 'onLanguageModelCallStart']

type Callback = (event: unknown) => unknown

/** What the callbacks of one answer have been told in this process. All its loops share it. */
export interface ToldEvents {
  readonly callId: string
  hasBegun: boolean
  hasEnded: boolean
}

/** The callbacks of one loop. */
export class LoopCallbacks {
  readonly #told: ToldEvents
  /**
   * A loop is `replaying` until it reaches a step that is not stored. It is `failing` from its
   * first error on. Its calls are then held back, because they count only if no retry follows.
   */
  #state: 'replaying' | 'live' | 'failing' | 'stopping' | 'dropped' = 'replaying'
  readonly #held: (() => unknown)[] = []
  /** The latest beginnings that each integration of telemetry has missed during the replay. */
  readonly #missed = new Map<string, () => unknown>()

  constructor(told: ToldEvents) {
    this.#told = told
  }

  async endReplay(): Promise<void> {
    if (this.#state !== 'replaying' || this.#told.hasEnded) return
    this.#state = 'live'
    if (this.#told.hasBegun) return
    this.#told.hasBegun = true
    await callAll([...this.#missed.values()])
  }

  /** @param what The application must hear of it only if the whole `answer` ends. */
  noteAbort(what: 'attempt' | 'answer'): void {
    const isHeard = what === 'answer' && (this.#state === 'live' || this.#state === 'stopping')
    this.#state = isHeard ? 'stopping' : 'dropped'
  }

  /** Makes the calls that were held back. */
  release(): Promise<void> {
    return callAll(this.#held.splice(0))
  }

  applyTo(options: AnswerOptions): AnswerOptions {
    const { onAbort = ignore, onEnd = options.onFinish ?? ignore, onError = ignore } = options
    const integrations = telemetryOf(options).map((one, at) => this.#gatedTelemetry(one, at))
    return {
      ...this.gated({ ...options, onAbort, onEnd, onError }),
      telemetry: { ...(options.telemetry ?? options.experimental_telemetry), integrations },
      _internal: { generateCallId: () => this.#told.callId, ...options._internal },
    }
  }

  /** Returns a copy of the options or of a tool whose callbacks follow the state of the loop. */
  gated<T extends object>(owner: T): T {
    const callbacks = Object.entries(owner)
      .filter(([name, value]) => CALLBACK.test(name) && typeof value === 'function')
      .map(([name, call]) => [name, this.#gate(name, call, 'application')])
    return { ...owner, ...Object.fromEntries(callbacks) }
  }

  /** An integration may be an instance of a class, so its methods cannot be listed. */
  #gatedTelemetry(integration: Telemetry, at: number): Telemetry {
    const get = (_: object, name: string) => {
      const member: unknown = Reflect.get(integration, name)
      if (typeof member !== 'function') return member
      const call: Callback = member.bind(integration)
      if (!CALLBACK.test(name)) return call
      const gated = this.#gate(name, call, 'telemetry')
      return (event: unknown) => {
        if (this.#state === 'replaying' && BEGINNINGS.includes(name))
          this.#missed.set(`${at} ${name}`, () => call(event))
        return gated(event)
      }
    }
    return new Proxy({}, { get })
  }

  #gate(name: string, callback: Callback, owner: 'application' | 'telemetry'): Callback {
    return (event) => {
      const call = () => {
        this.#told.hasEnded ||= owner === 'application' && ENDINGS.includes(name)
        return callback(event)
      }
      const isFailure = FAILURES.includes(name) || Object(event).chunk?.type === 'error'
      if (isFailure && this.#state === 'live') this.#state = 'failing'
      if (this.#state === 'failing') this.#held.push(call)
      return this.#state === 'live' || this.#state === 'stopping' ? call() : undefined
    }
  }
}

/** Returns the integrations that the SDK would use. */
export function telemetryOf(options: AnswerOptions): Telemetry[] {
  const { integrations, isEnabled } = options.telemetry ?? options.experimental_telemetry ?? {}
  if (isEnabled === false) return []
  // Each installed copy of `ai` declares this global variable with its own type.
  const registered = globalThis.AI_SDK_TELEMETRY_INTEGRATIONS as Telemetry[] | undefined
  return [integrations ?? registered ?? []].flat()
}

/** Calls them one after another. Never rejects. */
export async function callAll(calls: readonly (() => unknown)[]): Promise<void> {
  for (const call of calls)
    try {
      await call()
    } catch {
      // The SDK also ignores the errors of callbacks.
    }
}

function ignore(): void {}
