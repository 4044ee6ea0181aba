/**
 * Keeps this process's traces and log lines in the node's storage. It starts with the first stage
 * of the monitoring, so that a process that crashes at once still leaves its last lines.
 * docs/reference/evidence.md describes what is stored, and its bounds.
 */
import { type Cancel, withTimeLimit } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'
import {
  createLog,
  type ErasedErrors,
  errorFingerprint,
  type Log,
  nodeName,
} from '../../../core/telemetry/index.ts'
import type { KeptSpan } from '../../../core/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { BucketStore } from './bucket-store.ts'
import { BucketWriter } from './bucket-writer.ts'
import type { BucketWrite, Source } from './buckets.ts'
import { EvidenceRecorder } from './evidence-recorder.ts'
import { writeBeforeExit } from './exit-thread.ts'
import { leaveWrites, takeWrites, watchExit } from './last-writes.ts'
import { StoredRights } from './stored-rights.ts'

export interface EvidenceKeeperDeps {
  readonly running: RunningFabric
  readonly log: Log
  /** When this process began to measure, in Unix seconds. */
  readonly startedAt: number
}

interface Parts {
  readonly store: BucketStore
  readonly writer: BucketWriter
  readonly recorder: EvidenceRecorder
}

const STOPPING_MS = 2_000
/** The first sweep comes early, because a process may not live long. */
const FIRST_SWEEP_MS = 600_000
const SWEEP_MS = 6 * 3_600_000

export class EvidenceKeeper {
  readonly #deps: EvidenceKeeperDeps
  readonly #stops: Cancel[] = []
  #parts: Parts | undefined
  /** A passive node reads the evidence of others, and leaves none. */
  #passiveStore: BucketStore | undefined
  #stopWatchingExit: Cancel | undefined

  constructor(deps: EvidenceKeeperDeps) {
    this.#deps = deps
  }

  /** It is undefined unless the node stores evidence. */
  get store(): BucketStore | undefined {
    return this.#parts?.store ?? this.#passiveStore
  }

  start(): void {
    const { log, running, startedAt: since } = this.#deps
    const { fabric, host, nodeId: node_id } = running
    const { env, settings, work } = host
    const storage = host.storage.open()
    if (storage === undefined || !(storage.cluster ?? storage).isDurable) return
    const store = new BucketStore(storage, env.clock)
    if (host.isPassive) {
      this.#passiveStore = store
      return
    }
    // What was stored before the setting was switched off must still expire.
    if (settings.storeEvidence === false) {
      this.#sweepRegularly(store, async (writes) => {
        for (const write of writes) await store.add(write)
      })
      return
    }
    const source: Source = {
      ...{ instance_id: fabric.instanceId, node_id, name: nodeName(settings.name, node_id), since },
      access: store.isShared ? new StoredRights(running).ownAccess() : undefined,
    }
    const { examples } = work
    const writer = new BucketWriter(env, store)
    const recorder = new EvidenceRecorder({ env, source, examples, writer })
    const parts = { store, writer, recorder }
    this.#parts = parts
    // The node has logged, and may have worked, before it had a storage.
    for (const line of log.lines()) recorder.addLine(line)
    for (const span of examples.all()) recorder.addSpan(span, errorFingerprint(span.error), false)
    this.#sweepRegularly(store, (writes) => writer.add(writes))
    this.#stops.push(
      log.observe((line) => recorder.addLine(line)),
      examples.observe((span, kind, isWhole) => recorder.addSpan(span, kind, isWhole)),
    )
    if (host.machine === undefined) this.#watchExit(storage, parts)
  }

  /** Never rejects, and does not wait long for a storage that fails. */
  stop(): Promise<void> | undefined {
    for (const stop of this.#stops.splice(0)) stop()
    const parts = this.#parts
    this.#parts = undefined
    return parts && this.#finish(parts)
  }

  keepProblemTrace(traceId: string, spans: readonly KeptSpan[], expires: number): void {
    this.#parts?.recorder.addProblemTrace(traceId, spans, expires)
  }

  /** Erases errors from what is still unwritten, and lets `eraseStored` run between two writes. */
  async erase(erased: ErasedErrors, eraseStored: () => Promise<unknown>): Promise<void> {
    if (this.#parts === undefined) return void (await eraseStored())
    const { recorder, writer } = this.#parts
    recorder.flush()
    erased.eraseIn(writer.unsaved())
    await writer.pauseFor(eraseStored)
  }

  /** The next sweep makes up for one that fails. */
  #sweepRegularly(store: BucketStore, write: (writes: BucketWrite[]) => unknown): void {
    const { timers } = this.#deps.running.host.env
    const sweep = () =>
      void store
        .expired()
        .then(write)
        .catch(() => {})
    this.#stops.push(timers.after(FIRST_SWEEP_MS, sweep), timers.every(SWEEP_MS, sweep))
  }

  async #finish({ recorder, writer }: Parts): Promise<void> {
    const finish = async (): Promise<void> => {
      recorder.flush()
      if (!(await writer.drain())) return
      recorder.addStop()
      recorder.flush()
      await writer.drain()
    }
    const { timers } = this.#deps.running.host.env
    await withTimeLimit(timers, STOPPING_MS, finish, () => new Error('late')).catch(() => {})
    this.#stopWatchingExit?.()
    writer.giveUp()
  }

  #watchExit(storage: NodeStorage, { recorder, writer }: Parts): void {
    const { env, settings, work } = this.#deps.running.host
    const { clock } = env
    const path = 'path' in storage ? storage.path : undefined
    if (path !== undefined) writer.add(takeWrites(path))
    // Node.js prints an uncaught error by itself, so this log has no output.
    const unprinted = createLog({
      ...{ clock, level: 'INFO', debugScopes: [] },
      ...{ errors: work.errors, sink: () => {} },
    })
    unprinted.observe((line) => recorder.addLine(line))
    const { clusterId: cluster, name: node, persistenceConfig } = settings
    const url = persistenceConfig?.postgresUrl ?? ''
    const stop = watchExit({
      uncaught: (error) => unprinted.root.scope('server').critical('uncaught exception', error),
      exit() {
        recorder.flush()
        // Samples alone are not worth a delay.
        const isWorthWriting = ({ shelf }: BucketWrite) => path !== undefined || shelf !== 'samples'
        if (!writer.unsaved().some(isWorthWriting)) return
        recorder.addStop()
        recorder.flush()
        // The note that nothing is missing must be written last.
        const isOfStop = ({ shelf }: BucketWrite) => Number(shelf === 'processes')
        const writes = writer.unsaved().sort((a, b) => isOfStop(a) - isOfStop(b))
        if (path !== undefined) leaveWrites(path, writes)
        else writeBeforeExit({ url, cluster, node, writes, now: clock.wall() })
      },
    })
    this.#stopWatchingExit = () => {
      stop()
      const writes = writer.unsaved()
      try {
        if (path !== undefined && writes.length > 0) leaveWrites(path, writes)
      } catch {
        // The disk has failed. Readers learn of the loss, because the stop was not stored.
      }
    }
  }
}
