/**
 * Where the calls of this node run, once it knows other nodes. Until it has joined the fabric, they
 * run here.
 */
import type { Catalog, Dialing, Sync } from '../../fabric/index.ts'
import type {
  Caller,
  NotFoundExplanation,
  Placement,
  Placements,
  RegisteredFunction,
  RemotePlacement,
  Selector,
} from '../../rpc/index.ts'
import { type RefusalSources, recordNotFound } from './recorded-refusals.ts'
import type { RemovedFunctions } from './removed-functions.ts'

/** The parts that know the functions of other nodes. */
export interface FabricFunctions {
  readonly placements: Placements
  readonly catalog: Pick<Catalog, 'functionsNamed'>
  readonly removed: RemovedFunctions
  readonly dialing: Pick<Dialing, 'unreached'>
  readonly sync: Pick<Sync, 'barrier'>
}

export class FabricPlacement implements RemotePlacement {
  readonly #sources: Omit<RefusalSources, 'removed'>
  #fabric: FabricFunctions | undefined

  constructor(sources: Omit<RefusalSources, 'removed'>) {
    this.#sources = sources
  }

  /** Undefined before the node has joined. */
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
  }
}

const LOCAL = { kind: 'local' } as const
