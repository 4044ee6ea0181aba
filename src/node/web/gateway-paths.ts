/**
 * The paths of a gateway. They are known before its node is running and before the gateway's code
 * is loaded.
 */
import type { GatewayOptions } from './attach-api.ts'

export class GatewayPaths {
  readonly options: GatewayOptions
  readonly #document: string
  /** Function names, keyed by path. */
  readonly functions: ReadonlyMap<string, string>

  constructor(options: GatewayOptions) {
    const { functions, path = '/api' } = options
    this.options = options
    this.#document = `${path}/openapi.json`
    this.functions = new Map(functions.map((fun) => [`${path}/${encodeURIComponent(fun)}`, fun]))
  }

  has(path: string): boolean {
    return path === this.#document || this.functions.has(path)
  }
}
