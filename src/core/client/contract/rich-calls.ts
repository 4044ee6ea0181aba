/** The caller's side of rich values: it encodes arguments, and decodes results and their parts. */
import type { ResultStream } from '../../base/index.ts'
import type { CommandInit } from '../../wire/browser.ts'
import type { CallTarget } from '../call-frame.ts'
import { fromTagged, toTagged } from './rich-values.ts'

/** Makes one call. The options may have further members, which are passed on. */
export type CallWith<O extends CallTarget = CallTarget, R = unknown> = (
  options: O,
  fun: string,
  ...args: unknown[]
) => Promise<R>

type OpenStream<O> = (options: O, fun: string, ...args: unknown[]) => ResultStream

type Results = Readonly<Record<string, unknown>>

interface PartReceiver {
  received(parts: readonly unknown[], ...more: unknown[]): void
}

/** The methods of a client that carry arguments or results. A cluster client does not trace. */
export interface CallingClient {
  call(fun: string, ...args: unknown[]): Promise<unknown>
  readonly callWith: CallWith
  readonly callRaw: CallWith
  readonly callTraced?: CallWith
  callFollowed(
    options: CallTarget,
    fun: string,
    args: readonly unknown[],
    receiver: PartReceiver,
  ): Promise<unknown>
  request(cmds: readonly CommandInit[], options?: object): Promise<Results>
  requestFull(
    cmds: readonly CommandInit[],
    options?: object,
  ): Promise<{ readonly results: Results }>
}

export class RichCalls {
  readonly #functions: ReadonlySet<string>

  /** @param functions The functions that the contract declares. Other calls stay plain JSON. */
  constructor(functions: Iterable<string>) {
    this.#functions = new Set(functions)
  }

  /** Wraps a way to call, so that it sends and returns rich values. */
  calling<O extends CallTarget>(call: CallWith<O>): CallWith<O> {
    const send = this.#sending(call)
    return (options, fun, ...args) =>
      this.#functions.has(fun)
        ? send(options, fun, ...args).then(fromTagged)
        : call(options, fun, ...args)
  }

  /** Does the same for the streams of a node's own application. */
  streaming<O extends CallTarget>(open: OpenStream<O>): OpenStream<O> {
    return (options, fun, ...args) =>
      this.#functions.has(fun)
        ? decodedStream(open(withTaggedKeywords(options), fun, ...args.map((one) => toTagged(one))))
        : open(options, fun, ...args)
  }

  /** Replaces the methods of a client. Each kind of client implements them in its own way. */
  extend(client: CallingClient): void {
    const callWith = this.calling(client.callWith.bind(client))
    const callFollowed = client.callFollowed.bind(client)
    const request = client.request.bind(client)
    const requestFull = client.requestFull.bind(client)
    const methods: CallingClient = {
      callWith,
      call: (fun, ...args) => callWith({}, fun, ...args),
      callRaw: this.#sending(client.callRaw.bind(client)),
      ...(client.callTraced && { callTraced: this.#sending(client.callTraced.bind(client)) }),
      callFollowed: (options, fun, args, receiver) => {
        const decoding = this.#functions.has(fun) ? decodingParts(receiver) : receiver
        const follow: CallWith = (given, _, ...values) => callFollowed(given, fun, values, decoding)
        return this.calling(follow)(options, fun, ...args)
      },
      request: async (cmds, options) => {
        const sent = this.#encoded(cmds)
        return this.#decoded(sent, await request(sent, options))
      },
      requestFull: async (cmds, options) => {
        const sent = this.#encoded(cmds)
        const response = await requestFull(sent, options)
        return { ...response, results: this.#decoded(sent, response.results) }
      },
    }
    Object.assign(client, methods)
  }

  #sending<O extends CallTarget, R>(call: CallWith<O, R>): CallWith<O, R> {
    return (options, fun, ...args) => {
      if (!this.#functions.has(fun)) return call(options, fun, ...args)
      try {
        return call(withTaggedKeywords(options), fun, ...args.map((one) => toTagged(one)))
      } catch (error) {
        return Promise.reject(error)
      }
    }
  }

  /** Input that is not a list of commands is passed on, so that the client reports it. */
  #encoded(cmds: readonly CommandInit[]): readonly CommandInit[] {
    if (!Array.isArray(cmds)) return cmds
    return cmds.map((cmd: CommandInit) => {
      if (!this.#functions.has(cmd?.fun)) return cmd
      const args = Array.isArray(cmd.args) && { args: cmd.args.map((one) => toTagged(one)) }
      return { ...withTaggedKeywords(cmd), ...args }
    })
  }

  #decoded(cmds: readonly CommandInit[], results: Results): Results {
    const rich = new Set(cmds.filter(({ fun }) => this.#functions.has(fun)).map(({ name }) => name))
    return Object.fromEntries(
      Object.entries(results).map(([name, one]) => [name, rich.has(name) ? fromTagged(one) : one]),
    )
  }
}

function withTaggedKeywords<O extends Pick<CallTarget, 'kwargs'>>(options: O): O {
  const kwargs = options?.kwargs
  if (typeof kwargs !== 'object' || kwargs === null) return options
  const entries = Object.entries(kwargs).map(([name, one]) => [name, toTagged(one)])
  return { ...options, kwargs: Object.fromEntries(entries) }
}

function decodedStream(stream: ResultStream): ResultStream {
  const decoded: ResultStream = {
    get result() {
      return stream.result.then(fromTagged)
    },
    async next() {
      const step = await stream.next()
      return step.done === true ? step : { done: false, value: fromTagged(step.value) }
    },
    return: () => stream.return(),
    [Symbol.asyncIterator]: () => decoded,
  }
  return decoded
}

function decodingParts(receiver: PartReceiver): PartReceiver {
  return {
    ...receiver,
    received: (parts, ...more) => receiver.received(parts.map(fromTagged), ...more),
  }
}
