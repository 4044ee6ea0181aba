/** Stand-ins for the node in unit tests of the client. The test gives each answer itself. */
import { createVirtualEnv, type LogScope, silentLog } from '../../src/core/base/index.ts'
import type { Connection, ConnectionHandlers } from '../../src/core/transport/browser.ts'

type Fields = Readonly<Record<string, unknown>>

/** Creates a virtual environment that records its log as lines of `level: message`. */
export function loggingEnv({ debugOn = false } = {}) {
  const logged: string[] = []
  const at = (level: string) => (message: string) => void logged.push(`${level}: ${message}`)
  const log: LogScope = {
    ...silentLog,
    debugOn,
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    scope: () => log,
  }
  const env = createVirtualEnv({ seed: 1, log })
  /** The same environment, in which each randomized pause has exactly half its nominal length. */
  const steadyEnv = { ...env, random: Object.create(env.random, { next: { value: () => 0 } }) }
  return { env, steadyEnv, logged }
}

/** Returns an object that stays empty until the promise settles, and then holds its outcome. */
export function watch(promise: PromiseLike<unknown>): { value?: unknown; error?: unknown } {
  const outcome = {}
  promise.then(
    (value) => Object.assign(outcome, { value }),
    (error) => Object.assign(outcome, { error }),
  )
  return outcome
}

interface OpenCall extends PromiseWithResolvers<unknown> {
  readonly fun: string
  readonly args: readonly unknown[]
  readonly options: { readonly kwargs?: Fields }
  readonly kwargs: Fields
}

/** Creates a call function whose calls stay open until the test settles them. */
export function scriptedCalls({ advance }: { advance(ms: number): Promise<unknown> }) {
  const calls: OpenCall[] = []
  const of = (fun: string) => calls.filter((call) => call.fun === fun)
  function last(fun: string): OpenCall {
    const call = of(fun).at(-1)
    if (call === undefined) throw new Error(`${fun} was not called`)
    return call
  }
  return {
    calls,
    of,
    last,
    call(options: OpenCall['options'], fun: string, ...args: readonly unknown[]) {
      const kwargs = options.kwargs ?? {}
      const call = { ...Promise.withResolvers<unknown>(), fun, args, options, kwargs }
      calls.push(call)
      return call.promise
    },
    /** Answers the latest call of a function. An `Error` makes the call fail. */
    async answer(fun: string, outcome: unknown): Promise<void> {
      await advance(0)
      if (outcome instanceof Error) last(fun).reject(outcome)
      else last(fun).resolve(outcome)
      await advance(0)
    },
  }
}

export class ScriptedConnection implements Connection {
  readonly id = 'link'
  readonly kind = 'client'
  readonly protocol = 'memory'
  readonly dialed = true
  readonly remote = 'script'
  readonly headers = {}
  readonly identity = { method: 'none' } as const
  readonly bufferedBytes = 0
  readonly frames: Fields[] = []
  isOpen = true
  #handlers: ConnectionHandlers | undefined

  sendStream = () => Promise.reject(new Error('not scripted'))
  ping = () => Promise.reject(new Error('not scripted'))

  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
  }

  send(text: string): boolean {
    if (this.isOpen) this.frames.push(JSON.parse(text))
    return this.isOpen
  }

  close(code = 1000, reason = ''): void {
    if (!this.isOpen) return
    this.isOpen = false
    queueMicrotask(() => this.#handlers?.close({ code, reason }))
  }

  /** The latest frame that the client sent. */
  get last(): Fields {
    return this.frames.at(-1) ?? {}
  }

  get roles(): unknown[] {
    return this.frames.map(({ role }) => role)
  }

  deliver(frame: object): void {
    this.#handlers?.message(JSON.stringify(frame))
  }

  /** Answers the latest frame as a call. */
  answer(value: unknown, more: object = {}): void {
    this.deliver({ r: { only: value }, error: null, u: this.last.u, ...more })
  }

  /** Answers the latest frame as a publication or subscription. */
  acknowledge(more: object = {}): void {
    this.deliver({ role: 'pubsub-ack', operation_id: this.last.u, success: true, u: 'a', ...more })
  }
}

/** Creates a node that accepts connections unless `refusal` is set. */
export function scriptedNode() {
  const node = {
    links: [] as ScriptedConnection[],
    refusal: undefined as Error | undefined,
    get link(): ScriptedConnection {
      return node.links.at(-1) as ScriptedConnection
    },
    async dial(): Promise<Connection> {
      if (node.refusal !== undefined) throw node.refusal
      node.links.push(new ScriptedConnection())
      return node.link
    },
  }
  return node
}
