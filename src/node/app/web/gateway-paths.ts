/**
 * The paths of a gateway. They are known before its node is running and before the gateway's code
 * is loaded.
 */
import { unescape as unescapeUrl } from 'node:querystring'
import type { GatewayOptions } from './attach-api.ts'

/** Clients and proxies may leave these characters unescaped in a path (RFC 3986, section 3.3). */
const MAY_BE_BARE = /[$&+,:;=@]/g

export interface OutputAddress {
  readonly queue: string
  readonly id: string
}

export class GatewayPaths {
  readonly options: GatewayOptions
  /** The path that precedes the name of each function. */
  readonly root: string
  readonly #document: string
  /** Function names, keyed by path. */
  readonly functions: ReadonlyMap<string, string>

  constructor(options: GatewayOptions) {
    const { functions, path = '/api' } = options
    this.options = options
    this.root = path
    this.#document = `${path}/openapi.json`
    this.functions = new Map(functions.map((fun) => [`${path}/${encodeURIComponent(fun)}`, fun]))
  }

  has(path: string): boolean {
    return path === this.#document || (this.functionAt(path) ?? this.outputAt(path)) !== undefined
  }

  /** Returns the job whose output has this path. */
  outputAt(path: string): OutputAddress | undefined {
    const { outputs } = this.options
    const job = outputs && jobAt(path, `${this.root}/output/`)
    return job && outputs?.includes(job.queue) ? job : undefined
  }

  functionAt(path: string): string | undefined {
    if (!path.startsWith(this.root)) return undefined
    return (
      this.functions.get(path) ??
      this.functions.get(path.replace(MAY_BE_BARE, (bare) => encodeURIComponent(bare)))
    )
  }
}

/** Reads a path of the form `PREFIX` `QUEUE/ID`. The slashes of an id need no escaping. */
export function jobAt(path: string, prefix: string): OutputAddress | undefined {
  if (!path.startsWith(prefix)) return undefined
  const [queue = '', ...id] = path
    .slice(prefix.length)
    .split('/')
    .map((one) => unescapeUrl(one))
  return { queue, id: id.join('/') }
}
