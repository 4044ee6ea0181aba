/** Reads the traces and log lines that other processes have left in the node's storage. */
import { withTimeLimit } from '../../../core/base/index.ts'
import { nodeName } from '../../../core/telemetry/index.ts'
import type { MissingEvidence } from '../../../core/wire/index.ts'
import type { LogsCaller } from '../../../observe/http-api/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { Bucket, Source } from './buckets.ts'
import {
  contentsOf,
  type EarlierProcess,
  type EvidenceKind,
  type ProcessContents,
  SHELVES_OF,
} from './earlier-processes.ts'
import type { EvidenceKeeper } from './evidence-keeper.ts'
import { type StoredRight, StoredRights } from './stored-rights.ts'

export interface StoredEvidenceDeps {
  readonly running: RunningFabric
  readonly keeper: Pick<EvidenceKeeper, 'store'>
  /** When this process began to measure, in Unix seconds. */
  readonly startedAt: number
  /** Returns when a process has ended, now if it may still run, or undefined if it is not known. */
  endOf(instanceId: string): number | undefined
}

export interface StoredReading {
  readonly contents: readonly (ProcessContents & { readonly right: StoredRight })[]
  /** It names this node if its storage could not be read. */
  readonly missing: readonly MissingEvidence[]
}

const NOTHING: StoredReading = { contents: [], missing: [] }
const READING_MS = 5_000
/** Another node waits only briefly for an answer, which must still have the running process. */
const RELAYED_READING_MS = 1_000

export class StoredEvidence {
  readonly #deps: StoredEvidenceDeps
  readonly #rights: StoredRights

  constructor(deps: StoredEvidenceDeps) {
    this.#deps = deps
    this.#rights = new StoredRights(deps.running)
  }

  /** Reads for a caller of this node. The result also has the other processes that still run. */
  async read(what: EvidenceKind, caller: LogsCaller): Promise<StoredReading> {
    const { keeper, running } = this.#deps
    // The user of a passive node can read the whole database anyway.
    if (!keeper.store?.isShared || running.host.isPassive)
      return this.#read(what, READING_MS, () => 'details')
    if (caller.hasLocalToken) return NOTHING
    return this.#read(what, READING_MS, await this.#rights.of(caller))
  }

  /** Reads for another node, which reads a shared storage by itself. */
  async readOwnDisk(what: EvidenceKind): Promise<StoredReading> {
    if (this.#deps.keeper.store?.isShared) return NOTHING
    return this.#read(what, RELAYED_READING_MS, () => 'details')
  }

  /** Whether the node that runs at this address now is the process itself. */
  isRunning({ instance_id, node_id }: EarlierProcess): boolean {
    const { fabric, nodeId } = this.#deps.running
    return node_id !== nodeId && (fabric.catalog.instanceOf(node_id) ?? instance_id) === instance_id
  }

  async #read(
    what: EvidenceKind,
    limitMs: number,
    rightOf: (source: Source) => StoredRight,
  ): Promise<StoredReading> {
    const { store } = this.#deps.keeper
    if (store === undefined) return NOTHING
    const { endOf, running, startedAt } = this.#deps
    const { fabric, host, nodeId } = running
    const { clock, timers } = host.env
    const readAll = async () => {
      const shelves: Bucket[][] = []
      // One statement at a time leaves the other connections to the application's work.
      for (const shelf of SHELVES_OF[what]) shelves.push([...(await store.read(shelf)).values()])
      // A process of which no node knows had ended when this one started.
      return contentsOf(what, shelves, clock.wall(), (one) => endOf(one.instance_id) ?? startedAt)
    }
    try {
      const all = await withTimeLimit(timers, limitMs, readAll, () => new Error('late'))
      const others = all.filter(({ source }) => source.instance_id !== fabric.instanceId)
      return {
        contents: others.map((one) => ({ ...one, right: rightOf(one.source) })),
        missing: [],
      }
    } catch {
      const node = nodeName(host.settings.name, nodeId)
      return { contents: [], missing: [{ node_id: nodeId, node, what, reason: 'no_storage' }] }
    }
  }
}
