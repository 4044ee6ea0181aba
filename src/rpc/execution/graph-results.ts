/**
 * The results of the commands of one request: what references to them are replaced by, and how much
 * they may come to.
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
  /** JSON texts, by name. */
  readonly texts = new Map<string, string>()
  /** Characters of results and references so far. */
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

  /** The arguments of a command, with results in the place of references. */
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
   * @param raises whether a failure on another node fails the request; else it is a result.
   * @returns its text.
   * @throws RpcError, RangeError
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
   * References multiply: without this limit, a few short commands could build results without end.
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
