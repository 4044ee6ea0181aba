/** Builds a gateway's OpenAPI document from the function descriptions in the catalog. */

import type { Caller, RpcSpec } from '../../../core/rpc/index.ts'
import { encodeJson, errorLine, RpcError } from '../../../core/wire/index.ts'
import type { NodeHost } from '../../host/index.ts'
import { createOwnCalls, type OwnCall } from '../../host/index.ts'
import { openApiDocument } from './openapi.ts'

/**
 * Descriptions are cached, because they may have to be fetched from other nodes and anyone can
 * request the document.
 */
const SPECS_KEPT_MS = 5_000

export class GatewayDocument {
  readonly #host: NodeHost
  /** Function names, keyed by path. */
  readonly #functions: ReadonlyMap<string, string>
  readonly #title: string
  readonly #needsToken: boolean
  readonly #call: OwnCall
  /** The descriptions, keyed by function name. */
  #specs: Promise<ReadonlyMap<string, RpcSpec | undefined>> | undefined
  #specsUntilMs = 0

  constructor(
    host: NodeHost,
    functions: ReadonlyMap<string, string>,
    title: string | undefined,
    needsToken: boolean,
  ) {
    const { settings } = host
    this.#host = host
    this.#functions = functions
    this.#needsToken = needsToken
    this.#title = title ?? settings.clusterId
    this.#call = createOwnCalls(host, settings.clusterId)
  }

  /**
   * Returns the document, which lists only the functions that the caller's token may call.
   * @param prefix The path that a reverse proxy has removed, or an empty string.
   */
  async textFor(caller: Caller, prefix: string): Promise<string> {
    const specs = await this.#currentSpecs()
    const operations = [...this.#functions]
      .filter(([, fun]) => this.#mayCall(caller, fun))
      .map(([path, fun]) => ({ path, fun, spec: specs.get(fun) }))
    const needsToken = this.#needsToken
    return encodeJson(openApiDocument({ title: this.#title, needsToken, operations, prefix }))
  }

  #currentSpecs(): Promise<ReadonlyMap<string, RpcSpec | undefined>> {
    const nowMs = this.#host.env.clock.monotonic()
    if (this.#specs === undefined || nowMs >= this.#specsUntilMs) {
      this.#specsUntilMs = nowMs + SPECS_KEPT_MS
      const found = [...this.#functions.values()].map(
        async (fun) => [fun, await this.#specOf(fun)] as const,
      )
      this.#specs = Promise.all(found).then((entries) => new Map(entries))
    }
    return this.#specs
  }

  /**
   * Returns the description of the version that a call would use, or undefined if no node currently
   * describes the function.
   */
  async #specOf(fun: string): Promise<RpcSpec | undefined> {
    const { env, registry } = this.#host
    const own = registry.list().flatMap(({ name, spec }) => (name === fun ? [spec] : []))
    if (own.length > 0) return newest(own)
    try {
      const { items } = (await this.#call({ kwargs: { function_name: fun } }, 'rpc_describe')) as {
        readonly items: readonly { readonly spec?: RpcSpec | null }[]
      }
      return newest(items.flatMap(({ spec }) => spec ?? []))
    } catch (error) {
      env.log
        .scope('server')
        .warn(`the OpenAPI document lacks the types of ${fun}: ${errorLine(error)}`)
      return undefined
    }
  }

  #mayCall(caller: Caller, fun: string): boolean {
    try {
      this.#host.visibility.rights?.checkCall(caller, fun)
      return true
    } catch (error) {
      if (error instanceof RpcError) return false
      throw error
    }
  }
}

function newest(specs: readonly RpcSpec[]): RpcSpec | undefined {
  return specs.toSorted((a, b) =>
    b.identity.version.localeCompare(a.identity.version, 'en', { numeric: true }),
  )[0]
}
