/**
 * Holds the results of one request's commands, substitutes them for references, and limits their
 * total size.
 */
import { type Command, encodeJson, parseJson, RpcError, remoteFailure } from '../../wire/index.ts'
import {
  carriedWhole,
  createResolver,
  type ReferredCommand,
  type Resolve,
  substitute,
} from './references.ts'
import type { RunHost } from './run.ts'

export class GraphResults {
  /** The JSON text of each result, keyed by name. */
  readonly texts = new Map<string, string>()
  /** The total characters of the results and substituted references so far. */
  spent = 0
  readonly #charactersMax: number
  readonly #resolve: Resolve

  constructor(
    { log, options }: Pick<RunHost, 'log' | 'options'>,
    requestId: string,
    referredBy: ReferredCommand,
  ) {
    this.#charactersMax = options.resultCharactersMax
    this.#resolve = createResolver({
      referredBy,
      results: this.texts,
      spend: (characters) => this.spend(characters),
      unresolved: (reference) => {
        if (log.debugOn)
          log.debug(`request u=${requestId}: '${reference}' leads to no field, passed as text`)
      },
    })
  }

  /** Returns the arguments of a command, with references replaced by results. */
  argumentsOf(cmd: Command): {
    args: readonly unknown[]
    kwargs: Readonly<Record<string, unknown>>
  } {
    const put = (value: unknown) => carriedWhole(substitute(value, this.#resolve))
    return {
      args: cmd.args.map(put),
      kwargs: Object.fromEntries(
        Object.entries(cmd.kwargs).map(([key, value]) => [key, put(value)]),
      ),
    }
  }

  /**
   * Stores the result of a command.
   * @param raises Whether a failure on another node fails the request. Otherwise the failure is
   *   stored as the result.
   * @returns The JSON text of the result.
   * @throws {RpcError} If `raises` is true and the value is a failure from another node.
   * @throws {RangeError} If the results exceed the size limit.
   */
  keep(name: string, value: unknown, raises: boolean): string {
    const text = encodeJson(value)
    if (raises && text.includes('"error"')) {
      const failure = remoteFailure(parseJson(text))
      if (failure !== undefined) throw new RpcError(failure)
    }
    this.spend(text.length)
    this.texts.set(name, text)
    return text
  }

  /**
   * Counts characters against the size limit. References multiply data, so without the limit a few
   * short commands could build results of unbounded size.
   */
  spend(characters: number): void {
    this.spent += characters
    if (this.spent <= this.#charactersMax) return
    const mib = this.#charactersMax / 1048576
    throw new RangeError(
      `results and references of this request exceed ${mib} MiB; ask for less, or in several requests`,
    )
  }
}
