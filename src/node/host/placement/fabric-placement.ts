/**
 * Decides where this node's calls run once it knows other nodes. Until the node has joined the
 * fabric, all calls run locally.
 */

import type { Catalog, Dialing, Sync } from '../../../cluster/fabric/index.ts'
import { type LogScope, printable } from '../../../core/base/index.ts'
import type {
  Caller,
  NotFoundExplanation,
  Placement,
  Placements,
  RegisteredFunction,
  RemotePlacement,
  Selector,
} from '../../../core/rpc/index.ts'
import { type RefusalSources, recordNotFound } from './recorded-refusals.ts'
import type { RemovedFunctions } from './removed-functions.ts'

/** The components that know the functions of other nodes. */
export interface FabricFunctions {
  readonly placements: Placements
  readonly catalog: Pick<Catalog, 'functionsNamed'>
  readonly removed: RemovedFunctions
  readonly dialing: Pick<Dialing, 'unreached'>
  readonly sync: Pick<Sync, 'barrier'>
  /** Whether this node leaves the functions of other clusters to hubs. */
  readonly usesHubs: boolean
}

export class FabricPlacement implements RemotePlacement {
  readonly #sources: Omit<RefusalSources, 'removed'>
  readonly #log: LogScope
  #fabric: FabricFunctions | undefined

  constructor(sources: Omit<RefusalSources, 'removed'>, log: LogScope) {
    this.#sources = sources
    this.#log = log.scope('fabric.router')
  }

  /** Undefined until the node has joined the fabric. */
  get fabric(): FabricFunctions | undefined {
    return this.#fabric
  }

  join(fabric: FabricFunctions): void {
    this.#fabric = fabric
  }

  place(selector: Selector, local: RegisteredFunction | undefined, caller: Caller): Placement {
    return this.#fabric?.placements.place(selector, local, caller) ?? LOCAL
  }

  lookAgain(): Promise<void> | undefined {
    return this.#fabric?.sync.barrier()
  }

  notFound(explanation: NotFoundExplanation, selector: Selector): void {
    recordNotFound(explanation, selector, { ...this.#sources, removed: this.#fabric?.removed })
    if (this.#log.debugOn)
      this.#log.debug(
        printable(`no function for ${selectorText(selector)}: ${explanation.summary}`, LINE_MAX),
      )
  }

  /** Whether another node has a function of this name, or had one that this node remembers. */
  knowsName(name: string): boolean {
    if (this.#fabric === undefined) return false
    const { catalog, removed } = this.#fabric
    return catalog.functionsNamed(name).length > 0 || removed.lastOf(name) !== undefined
  }
}

/** The most characters of a log line about a call, whose texts come from a client. */
const LINE_MAX = 2_000

function selectorText(selector: Selector): string {
  const { constraintText, fun, functionId, resources, targetCluster } = selector
  return `${fun} function_id=${functionId ?? '-'} version_constraint=${constraintText ?? '-'} locs=${resources.join(',') || '-'} target_cluster=${targetCluster ?? '-'}`
}

const LOCAL = { kind: 'local' } as const
